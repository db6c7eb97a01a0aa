// Runs rows of node_pods.js on the one node of a cluster and records, for each, what is to be seen: the probe's output, the pod's status
// and its logs, as a flat object of texts. Values that differ from run to run, such as UIDs and addresses, are replaced by their role.
'use strict';
const { execFile, spawn } = require('child_process');
const fs = require('fs');
const https = require('https');
const { promisify } = require('util');
const { imageName, sha256 } = require('./node_images');
const { manifest, sharedObjects } = require('./node_pods');
const { follow } = require('./node_timeline');

const patience = Number(process.env.E2E_PATIENCE ?? 1);
const PODS_AT_ONCE = Number(process.env.PODS_AT_ONCE ?? 10),
  WAIT_MS = 60000 * patience,
  LOOK_MS = 250 * patience;
const START_MS = 600; // a pod's start takes about this long beside others
const pods = '/api/v1/namespaces/default/pods';
const STAMP = /\.\.\d{4}[\da-f_.]+/; // the directory behind ..data
const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

function connect(kubeconfig) {
  const { cluster } = kubeconfig.clusters[0],
    { user } = kubeconfig.users[0],
    pem = text => Buffer.from(text, 'base64');
  const agent = new https.Agent({
    keepAlive: true,
    ca: pem(cluster['certificate-authority-data']),
    cert: pem(user['client-certificate-data']),
    key: pem(user['client-key-data']),
  });
  const ask = (method, path, body) =>
    new Promise((resolve, reject) => {
      const text = body === undefined ? '' : JSON.stringify(body);
      const headers = {
        'Content-Type': method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json',
        'Content-Length': Buffer.byteLength(text),
      };
      https
        .request(cluster.server + path, { method, agent, headers }, response => {
          const parts = [];
          response
            .on('data', part => parts.push(part))
            .on('error', reject)
            .on('end', () => {
              const bytes = Buffer.concat(parts);
              resolve({ ok: response.statusCode < 300, code: response.statusCode, bytes, json: () => JSON.parse(bytes) });
            });
        })
        .on('error', reject)
        .end(text);
    });
  // Reports each later version of the pod, until the returned function is called.
  ask.watch = ({ metadata }, changed) => {
    const query = `watch=true&fieldSelector=metadata.name=${metadata.name}&resourceVersion=${metadata.resourceVersion}`;
    const request = https.get(`${cluster.server}${pods}?${query}`, { agent }, response => {
      let rest = '';
      response.on('data', part => {
        const lines = (rest + part).split('\n');
        rest = lines.pop();
        for (const line of lines) changed(JSON.parse(line).object);
      });
    });
    return () => request.destroy();
  };
  return ask;
}

// --- when a pod is looked at ---

const statuses = pod => ['initContainerStatuses', 'containerStatuses', 'ephemeralContainerStatuses'].flatMap(list => pod.status[list] ?? []);
const holds = (pod, type) => pod.status.conditions?.some(c => c.type === type && c.status === 'True');
const isStuck = status => status.state.waiting && !['ContainerCreating', 'PodInitializing'].includes(status.state.waiting.reason);
const terminated = pod =>
  ['Succeeded', 'Failed'].includes(pod.status.phase) && !holds(pod, 'PodReadyToStartContainers') && !statuses(pod).some(s => s.state.running);
const cannotRun = pod => terminated(pod) || (statuses(pod).length > 0 && statuses(pod).every(isStuck));
// The log lags behind the probe's result. A redirect to a path makes two requests.
async function isLogged(pod, run) {
  const path = pod.spec.containers[0].readinessProbe.httpGet?.path,
    log = (await run.log('main')).bytes.toString();
  return log.includes('waiting\t') && log.split('request\t').length > (path === undefined ? 0 : /^\/30\d\/\//.test(path) ? 2 : 1);
}
const moments = {
  default: cannotRun,
  terminated,
  // Every container that is going to start waits for its signal, and the status has caught up.
  async waiting(pod, run) {
    const running = statuses(pod).filter(s => s.state.running);
    const inInit = running.some(s => pod.spec.initContainers?.some(c => c.name === s.name && !c.restartPolicy));
    if (running.length === 0 || running.some(s => !s.started) || !(inInit || pod.status.containerStatuses.every(s => s.ready || isStuck(s))))
      return cannotRun(pod);
    return (await Promise.all(running.map(s => run.log(s.name)))).every(log => log.bytes.includes('waiting\t'));
  },
  ready: async (pod, run) => holds(pod, 'Ready') && (await isLogged(pod, run)),
  // The first result of its readiness probe, whichever that is.
  probed: async (pod, run) => (await moments.ready(pod, run)) || moments.event(pod, { ...run, facts: {} }, 'Unhealthy'),
  restarted: (pod, run) => statuses(pod)[0]?.restartCount > 0 && moments.waiting(pod, run),
  backOff: pod => statuses(pod)[0]?.state.waiting?.reason === 'CrashLoopBackOff',
  async event(pod, run, reason) {
    const events = await run.ask('GET', `/api/v1/namespaces/default/events?fieldSelector=involvedObject.uid=${pod.metadata.uid},reason=${reason}`);
    const event = events.json().items[0],
      isShown = reason === 'Unhealthy' ? statuses(pod)[0]?.started && (await isLogged(pod, run)) : statuses(pod).length > 0;
    if (event) run.facts[`event ${reason}`] = event.message;
    return event && isShown;
  },
};

// --- what is recorded ---

const shown = bytes => (bytes.length <= 300 ? JSON.stringify(bytes.toString('latin1')) : `${bytes.length} bytes ${sha256(bytes).slice(0, 12)}`);

function flatten(facts, key, value) {
  // A hash would include the paths and random names in a runtime's error.
  if (key.endsWith('.waiting.message')) facts[key] = JSON.stringify(value);
  else if (value === null || typeof value !== 'object')
    facts[key] = /(Time|At|ID)$/.test(key) ? (value ? 'set' : undefined) : shown(Buffer.from(String(value)));
  else
    for (const [name, member] of Object.entries(value))
      flatten(facts, `${key}.${Array.isArray(value) ? (member.mountPath ?? member.name ?? member.type ?? name) : name}`, member);
}

// Lines with a tab are the probe's facts. All other bytes are compared as they are.
function readOutput(facts, prefix, bytes) {
  const rest = bytes.toString('latin1').replace(/^([a-z][^\t\n]*)\t(.*?)(\r?)\n/gm, (_, key, value, cr) => {
    const name = `${prefix} ${key.replace(STAMP, '..STAMP')}`;
    facts[name] = (name in facts ? `${facts[name]} | ` : '') + value.trim();
    facts[`${prefix} line end`] = cr ? 'CR LF' : 'LF';
    return '';
  });
  facts[`${prefix} log`] = shown(Buffer.from(rest, 'latin1'));
}

function readCgroup(facts, prefix, path) {
  const v1 = ['cpu.shares', 'cpu.cfs_quota_us', 'memory.limit_in_bytes', 'memory.memsw.limit_in_bytes', 'pids.max'];
  const v2 = ['cpu.weight', 'cpu.max', 'memory.max', 'memory.swap.max', 'pids.max'];
  const isV2 = fs.existsSync('/sys/fs/cgroup/cgroup.controllers');
  for (const file of isV2 ? v2 : v1) {
    const at = `/sys/fs/cgroup/${isV2 ? '' : file.split('.')[0]}/${path}/${file}`;
    facts[`${prefix} ${file}`] = fs.existsSync(at) ? fs.readFileSync(at, 'utf8').trim() : undefined;
  }
}

// --- what is done with a pod ---

const actions = {
  async delete(run) {
    await run.ask('DELETE', run.path);
    await run.until(terminated, 'deleted');
    flatten(run.facts, 'deleted', run.pod.status);
  },
  async deadline(run) {
    await run.ask('PATCH', run.path, { spec: { activeDeadlineSeconds: 1 } });
    await run.until(terminated, 'expired');
    flatten(run.facts, 'expired', run.pod.status);
  },
  async log(run, query) {
    const log = await run.log('main', query);
    run.facts[`log?${query}`] = log.ok
      ? shown(Buffer.from(log.bytes.toString('latin1').replace(/\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z/g, 'TIME'), 'latin1'))
      : `${log.code}`;
  },
  exec: (run, steps, prefix = 'exec') =>
    new Promise(resolve =>
      execFile(run.node.kubectl, ['exec', run.pod.metadata.name, '--', '/probe', '--do', steps], { encoding: 'buffer', timeout: WAIT_MS }, (error, out) => {
        readOutput(run.facts, prefix, out);
        run.facts[`${prefix} code`] = `${error?.code ?? 0}`;
        resolve();
      }),
    ),
  // The client is killed at the command's first output. `script` gives it a terminal, and hangs that up.
  abandon: (run, steps, flags = '-i') =>
    new Promise(resolve => {
      const command = `exec '${run.node.kubectl}' exec ${flags} ${run.pod.metadata.name} -- /probe --do '${steps}'`;
      const client = flags === '-it' ? spawn('script', ['-qefc', command, '/dev/null']) : spawn('sh', ['-c', command]);
      client.on('exit', resolve).stdout.once('data', () => client.kill('SIGKILL'));
    }),
  // Another pod runs to its end meanwhile.
  async beside(run, row) {
    const facts = await observe({ name: `${run.pod.metadata.name}-second`, ...row }, run.node, run.ask);
    for (const [key, value] of Object.entries(facts)) run.facts[key.replace(/^(timeout )?/, '$1second.')] = value;
  },
  pause: (_, ms) => pause(ms * patience),
  // Events lag behind the status, and their absence cannot be awaited.
  async event(run, reason) {
    await pause(4 * LOOK_MS);
    await moments.event(run.pod, run, reason);
  },
  async ephemeral(run, container) {
    await run.ask('PATCH', `${run.path}/ephemeralcontainers`, run.filled({ spec: { ephemeralContainers: [container] } }));
    await run.until(pod => pod.status.ephemeralContainerStatuses?.[0].state.terminated, 'debugged');
    flatten(run.facts, 'debugged', run.pod.status.ephemeralContainerStatuses);
    readOutput(run.facts, container.name, (await run.log(container.name)).bytes);
  },
  async resize(run, resources) {
    await run.ask('PATCH', `${run.path}/resize`, { spec: { containers: [{ name: 'main', resources }] } });
    const isDone = pod =>
      statuses(pod)[0].resources?.limits?.cpu === resources.limits.cpu &&
      statuses(pod)[0].resources.limits.memory === resources.limits.memory &&
      !pod.status.conditions.some(c => c.type.startsWith('PodResize'));
    await run.until(isDone, 'resized');
    flatten(run.facts, 'resized', run.pod.status.containerStatuses);
  },
  // The pod has the host's directories below /host. Other pods' entries are left out, and random names get their role.
  async host(run) {
    const { uid, name } = run.pod.metadata,
      id = statuses(run.pod)[0].containerID.split('://')[1],
      seen = { ...run, facts: {} };
    const directories = [`lib/kubelet/pods/${uid}`, `log/pods/default_${name}_${uid}`, 'log/containers'].map(path => `look /host/var/${path}`);
    await actions.exec(seen, ['quiet', ...directories, 'look /host/etc/cni/net.d', 'own-cgroup', 'own-network /host/var/run/netns'].join(';'));
    const named = text =>
      text
        .replaceAll(uid, 'UID')
        .replaceAll(id, 'CONTAINER_ID')
        .replace(/(?<=containers\/main\/)[0-9a-f]{8}$/, 'RANDOM')
        .replace(/(?<=net\.d\/10-)\w+/, 'NAME')
        .replace(/(?<=^cni-)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/, 'RANDOM');
    const isOwn = key => !key.includes('/log/containers/') || key.includes(`/${name}_`);
    for (const [key, value] of Object.entries(seen.facts))
      if (isOwn(key) && !/^exec content \/host\/(var\/log|etc\/cni)/.test(key)) run.facts[named(key)] = named(value);
  },
  cgroups(run) {
    const qos = { Guaranteed: '', Burstable: 'burstable/', BestEffort: 'besteffort/' }[run.pod.status.qosClass];
    readCgroup(run.facts, 'pod cgroup', `${run.node.cgroup}/kubepods/${qos}pod${run.pod.metadata.uid}`);
  },
  classes(run) {
    for (const name of ['kubepods', 'kubepods/burstable', 'kubepods/besteffort']) readCgroup(run.facts, name, `${run.node.cgroup}/${name}`);
  },
};

function anonymous(facts, pod, node) {
  const namespaces = new Map();
  const roles = [
    [pod.metadata.uid, 'UID'],
    [node.work, 'WORK'],
    [node.cgroup, 'ROOT'],
    [pod.status.hostIP, 'NODE_IP'],
    [pod.status.podIP, 'POD_IP'],
  ];
  const replace = value =>
    roles
      .reduce((text, [from, to]) => (from ? text.replaceAll(from, to) : text), value)
      .replace(/\b(net|ipc|uts|pid|user|cgroup|time):\[\d+\]/, (whole, kind) => {
        if (!namespaces.has(whole))
          // numbers of the others are reused once their container has exited
          namespaces.set(whole, ['net', 'ipc', 'uts'].includes(kind) ? `the pod's ${namespaces.size}` : "not the node's");
        return whole === fs.readlinkSync(`/proc/${node.pid}/ns/${kind}`) ? "the node's" : namespaces.get(whole);
      })
      .replace(STAMP, '..STAMP')
      .replace(/kube-api-access-\w+/, 'kube-api-access')
      .replace(/^eyJ[\w.-]+$/, 'TOKEN')
      .replace(/^-----BEGIN CERTIFICATE.*/, 'CERTIFICATE')
      .replace(/10\.244\.\d+\.\d+/g, 'POD_IP');
  return Object.fromEntries(
    Object.entries(facts)
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => [key, replace(value)]),
  );
}

async function create(ask, object) {
  const path = `/api/v1/${object.kind === 'PersistentVolume' ? '' : 'namespaces/default/'}${object.kind.toLowerCase()}s`;
  const response = await ask('POST', path, object);
  if (!response.ok) throw new Error(`${object.kind} ${object.metadata.name}: ${response.bytes}`);
  return response.json();
}

async function restartAgent(node, ask) {
  const runs = () => fs.existsSync(`/proc/${node.pid}/exe`);
  const until = async (what, condition) => {
    for (const end = Date.now() + WAIT_MS; !(await condition()); await pause(50)) if (Date.now() > end) throw new Error(`timeout: ${what}`);
  };
  process.kill(Number(node.pid), 'SIGKILL');
  await until('the agent exits', () => !runs());

  await promisify(execFile)(node.keelson, ['start', 'node-1', '--dir', node.cluster]);
  node.pid = Number.parseInt(fs.readFileSync(`${node.cluster}/pids/node-1.nodeagent`, 'utf8'), 10);
  await until('the agent serves', async () => (await ask('GET', '/api/v1/nodes/node-1/proxy/healthz')).ok);
}

// Returns the pod as it was at the row's moment.
async function look(row, run, createPod) {
  await createPod();
  await run.node.restarted; // logs and commands need the agent
  const [moment, argument] = (row.until ?? 'default').split(' ');
  const came = await run.until(moments[moment], moment, argument);
  flatten(run.facts, 'status', run.pod.status);
  for (const { name } of statuses(run.pod).filter(s => s.state.running || (s.state.terminated && s.state.terminated.reason !== 'ContainerStatusUnknown')))
    readOutput(run.facts, name, (await run.log(name)).bytes);
  const seen = run.pod;
  for (const [action, ...values] of came ? (row.then ?? []) : []) await actions[action](run, ...values);
  return seen;
}

// A node with one CPU rejects pods if more than two of these run at once, or if a deleted one still counts.
const requestsCpu = row => JSON.stringify(manifest(row)).includes('"cpu":');
const CPU_PODS_AT_ONCE = 2;

async function observe(row, node, ask) {
  const run = {
    node,
    ask,
    facts: {},
    path: `${pods}/${row.name}`,
    watch: ask.watch,
    isTerminated: terminated,
    pause: ms => pause(ms * patience),
    restartAgent: () => restartAgent(node, ask),
    filled: object =>
      JSON.parse(
        JSON.stringify(object)
          .replaceAll('@HOST@', `${node.work}/host`)
          .replaceAll('@IMAGE@', `docker.io/${imageName(row)}`)
          .replaceAll('@SHORT_IMAGE@', imageName(row)),
      ),
    log: (container, query = '') => ask('GET', `${run.path}/log?container=${container}&${query}`),
    async until(condition, what, argument) {
      for (const end = Date.now() + WAIT_MS; Date.now() < end; await pause(LOOK_MS)) {
        run.pod = (await ask('GET', run.path)).json();
        if (await condition(run.pod, run, argument)) return true;
      }
      run.facts[`timeout ${what}`] = 'yes';
      return false;
    },
  };
  for (const object of row.objects ?? []) await create(ask, run.filled(object));
  const seen = await (row.steps ? follow : look)(row, run, () => create(ask, run.filled(manifest(row))));
  await ask('DELETE', run.path, { gracePeriodSeconds: 1 });
  await ask('PATCH', run.path, { metadata: { finalizers: null } });
  if (requestsCpu(row)) await run.until(pod => pod.code === 404, 'removed');
  return anonymous(run.facts, seen, node);
}

// The pods of a batch start at different times, so that one restart hits each at its own seeded moment.
async function observeWithRestart(batch, node, ask, record) {
  const momentMs = row => (Number.parseInt(sha256(`${node.seed} ${row.name}`).slice(0, 8), 16) % (row.lastsMs ?? START_MS)) * patience;
  const restartMs = Math.max(...batch.map(momentMs));
  node.restarted = pause(restartMs).then(() => restartAgent(node, ask));
  await Promise.all(
    batch.map(async row => {
      await pause(restartMs - momentMs(row));
      record(row, await observe(row, node, ask));
    }),
  );
}

// Calls record(row, facts) for each row. `node`: {kubeconfig, kubectl, work, pid, cgroup, keelson, cluster}, and
// `seed` if the agent is to be restarted.
async function observeAll(rows, node, record) {
  const ask = connect(node.kubeconfig),
    together = rows.filter(row => !row.alone);
  const withCpu = together.filter(requestsCpu),
    others = together.filter(row => !requestsCpu(row));
  for (const object of sharedObjects) await create(ask, object);
  while (!(await ask('GET', '/api/v1/namespaces/default/serviceaccounts/default')).ok) await pause(LOOK_MS);
  for (const row of rows.filter(row => row.alone)) record(row, await observe(row, node, ask));
  while (node.seed !== undefined && withCpu.length + others.length > 0) {
    const batch = withCpu.splice(0, CPU_PODS_AT_ONCE);
    await observeWithRestart([...batch, ...others.splice(0, PODS_AT_ONCE - batch.length)], node, ask, record);
  }
  await Promise.all(
    Array.from({ length: PODS_AT_ONCE }, async (_, worker) => {
      for (let row; (row = (worker < CPU_PODS_AT_ONCE && withCpu.shift()) || others.shift());) record(row, await observe(row, node, ask));
    }),
  );
}

module.exports = { observeAll };
