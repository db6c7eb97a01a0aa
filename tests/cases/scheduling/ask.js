// Puts each small cluster of the *.cases files before a real apiserver and its scheduler, and compares where pods go or why they wait.
//   node ask.js URL CA CERT KEY [FILE…] [-c CASE]         README.md says how a case is written
'use strict';
const fs = require('fs'),
  https = require('https'),
  path = require('path');

const [, , url, ca, cert, key, ...rest] = process.argv;
const only = rest.includes('-c') ? rest.splice(rest.indexOf('-c'), 2)[1] : '';
const files = rest.length
  ? rest
  : fs
      .readdirSync(__dirname)
      .filter(f => f.endsWith('.cases'))
      .map(f => path.join(__dirname, f));
const agent = new https.Agent({ keepAlive: true, ca: fs.readFileSync(ca), cert: fs.readFileSync(cert), key: fs.readFileSync(key) });
const PATIENCE_MS = +process.env.PATIENCE_MS || 4000;
const pause = ms => new Promise(done => setTimeout(done, ms));

function ask(method, where, body, type = 'application/yaml') {
  return new Promise((done, fail) => {
    const q = https.request(url + where, { method, agent, headers: { 'Content-Type': type, Accept: 'application/json' } }, r => {
      let text = '';
      r.on('data', piece => {
        text += piece;
      });
      r.on('end', () => {
        try {
          done({ code: r.statusCode, body: JSON.parse(text) });
        } catch {
          fail(new Error(text));
        }
      });
    });
    q.on('error', fail);
    q.end(body);
  });
}
async function must(method, where, body, type) {
  const { code, body: answer } = await ask(method, where, body, type);
  if (code >= 300) throw new Error(`${method} ${where}: ${code} ${answer.message}\n${body}`);
  return answer;
}

const RESOURCE = /^(cpu|memory|pods|ephemeral-storage|hugepages-2Mi|example\.com\/[a-z]+)=(.*)$/;
const yaml = o => JSON.stringify(o);

// "a zone=x cpu=2 taint:k=v:NoSchedule {more}" → its words by sort, and what stands in braces, as text
function words(line) {
  const at = line.indexOf(' {'),
    w = { labels: {}, resources: {}, limits: {}, taints: [], ports: [], images: [] };
  w.more = at < 0 ? '' : line.slice(at + 2, line.lastIndexOf('}'));
  const [name, ...others] = (at < 0 ? line : line.slice(0, at)).trim().split(/ +/);
  w.name = name;
  for (const word of others) {
    const resource = RESOURCE.exec(word),
      [sort, value] = [word.split(':', 1)[0], word.slice(word.indexOf(':') + 1)];
    if (resource) w.resources[resource[1]] = resource[2];
    else if (sort === 'taint') {
      const [, k, v, effect] = /^([^=:]+)=?([^:]*):(.*)$/.exec(value);
      w.taints.push({ key: k, value: v, effect });
    } else if (sort === 'phase') w.phase = value;
    else if (sort === 'port') w.ports.push(value);
    else if (sort === 'image') w.images.push({ names: [value.split('=')[0]], sizeBytes: +value.split('=')[1] });
    else if (word === 'unschedulable') w.unschedulable = true;
    else if (word.includes('=')) w.labels[word.slice(0, word.indexOf('='))] = word.slice(word.indexOf('=') + 1);
    else throw new Error(`what is '${word}'?`);
  }
  return w;
}

async function addNode(line) {
  const w = words(line),
    room = { cpu: '4', memory: '8Gi', pods: '110', ...w.resources };
  const node = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: w.name, labels: { 'kubernetes.io/hostname': w.name, ...w.labels } },
    status: { capacity: room, allocatable: room, images: w.images, conditions: [{ type: 'Ready', status: 'True', reason: 'x', message: 'x' }] },
  };
  await must('POST', '/api/v1/nodes', yaml(node));
  // The taint that a new node gets goes with this.
  const taints = w.unschedulable ? [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }, ...w.taints] : w.taints;
  await must('PATCH', `/api/v1/nodes/${w.name}`, yaml({ spec: { taints, unschedulable: w.unschedulable || null } }), 'application/merge-patch+json');
}
function podBody(line, node, space) {
  const w = words(line),
    resources = { requests: w.resources, limits: {} };
  for (const name of Object.keys(w.resources)) if (/[/-]/.test(name) && name !== 'ephemeral-storage') resources.limits[name] = w.resources[name];
  const ports = w.ports.map(p => {
    const [number, protocol, ip] = p.split('/');
    return { containerPort: +number, hostPort: +number, protocol: protocol || 'TCP', ...(ip ? { hostIP: ip } : {}) };
  });
  const at = w.labels.in ? `${space}-${w.labels.in}` : space;
  delete w.labels.in;
  const container = yaml({ name: 'c', image: w.images.length ? w.images[0].names[0] : 'x:1', resources, ports });
  const spec = `${node ? `nodeName: ${node}, ` : ''}terminationGracePeriodSeconds: 0, ${w.more.includes('containers:') && !w.more.includes('initContainers:') ? '' : `containers: [${container}], `}${w.more}`;
  return {
    at,
    name: w.name,
    phase: w.phase || 'Running',
    text: `{apiVersion: v1, kind: Pod, metadata: ${yaml({ name: w.name, labels: w.labels })}, spec: {${spec}}}`,
  };
}

// Its node, or "- " and why it waits; "gone" when it is no more. `waited` once the answer is the last word.
async function place(pod, wanted, deadline) {
  for (;;) {
    const { code, body } = await ask('GET', `/api/v1/namespaces/${pod.at}/pods/${pod.name}`);
    const why = code === 404 ? null : (body.status.conditions || []).find(c => c.type === 'PodScheduled');
    const is = code === 404 || body.metadata.deletionTimestamp ? 'gone' : body.spec.nodeName ? body.spec.nodeName : why ? `- ${why.message}` : '';
    if (wanted(is) || Date.now() > deadline) return is || 'nothing yet';
    await pause(15);
  }
}
// The same text whether or not somebody might have been evicted.
const told = text =>
  text
    .replace(/ preemption: .*$/, '')
    .replace(/\.$/, '')
    .trim();
function fits(expected) {
  return is => (expected.startsWith('-') ? is.startsWith('-') && told(is).includes(told(expected).slice(1).trim()) : expected.split('|').includes(is));
}

async function until(what, condition) {
  for (const deadline = Date.now() + PATIENCE_MS; !(await condition()); await pause(5))
    if (Date.now() > deadline) throw new Error(`timed out waiting until ${what}`);
}

// A scheduler watches nodes and pods separately, so it may decide on a pod before it knows the nodes, and a binding is final.
// The last write to any node is a label. A pod that selects it lacks CPU only once the scheduler has seen the label, and so all earlier writes.
async function schedulerKnowsNodes(space, node) {
  if (node) await must('PATCH', `/api/v1/nodes/${node}`, yaml({ metadata: { labels: { marker: space } } }), 'application/merge-patch+json');
  let probes = 0;
  await until('the scheduler knows the nodes', async () => {
    const probe = podBody(`probe-${probes++} cpu=100000 {nodeSelector: {marker: ${space}}, tolerations: [{operator: Exists}]}`, null, space);
    await must('POST', `/api/v1/namespaces/${space}/pods`, probe.text);
    const reason = await place(probe, is => is !== '', Date.now() + PATIENCE_MS);
    await must('DELETE', `/api/v1/namespaces/${space}/pods/${probe.name}`);
    return reason.includes(node ? 'Insufficient cpu' : 'no nodes available');
  });
}

// Cases reuse the names of nodes. Controllers that still know an earlier node's NoExecute taint would evict the next case's pods.
// They have seen all earlier writes to nodes once they have tainted a new, cordoned one.
async function controllersKnowNodes() {
  await must('POST', '/api/v1/nodes', yaml({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'marker' }, spec: { unschedulable: true } }));
  await until('the controllers know the nodes', async () =>
    (await must('GET', '/api/v1/nodes/marker')).spec.taints?.some(t => t.key === 'node.kubernetes.io/unschedulable'),
  );
  await must('DELETE', '/api/v1/nodes/marker');
}

async function run(one, n) {
  const space = `case-${n}`,
    pods = [],
    wrong = [],
    objects = [];
  const fill = text => text.replace(/\$ns/g, space);
  await must('POST', '/api/v1/namespaces', yaml({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: space, labels: { case: 'own' } } }));
  await ask('POST', `/api/v1/namespaces/${space}/serviceaccounts`, yaml({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } }));
  try {
    const begins = one.lines.findIndex(([word]) => word === 'pod');
    for (const [word, line] of one.lines.slice(0, begins)) {
      if (word === 'node') await addNode(line);
      else if (word === 'object') {
        const [where, body] = [line.slice(0, line.indexOf(' ')), line.slice(line.indexOf(' ') + 1)];
        const made = await must('POST', fill(where), fill(body));
        const at = `${fill(where)}/${made.metadata.name}`;
        objects.push(at);
        if (made.kind === 'PersistentVolumeClaim' && made.spec.volumeName)
          // its controller binds it
          while ((await must('GET', at)).status.phase !== 'Bound') await pause(50);
        if (made.kind === 'Namespace')
          await ask(
            'POST',
            `${fill(where)}/${made.metadata.name}/serviceaccounts`,
            yaml({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } }),
          );
      } else if (word === 'on') {
        const pod = podBody(fill(line.slice(line.indexOf(' ') + 1)), line.split(' ')[0], space);
        const made = await must('POST', `/api/v1/namespaces/${pod.at}/pods`, pod.text);
        await must(
          'PATCH',
          `/api/v1/namespaces/${pod.at}/pods/${pod.name}/status`,
          yaml({ status: { phase: pod.phase, startTime: made.metadata.creationTimestamp, conditions: [{ type: 'Ready', status: 'True' }] } }),
          'application/merge-patch+json',
        );
        pods.push(pod);
      }
    }
    // The choice of victims is final, too. A budget's status shows that the apiserver has sent the budget to its watchers.
    for (const at of objects.filter(o => o.includes('/poddisruptionbudgets/')))
      await until('the budget has a status', async () => (await must('GET', at)).status.expectedPods > 0);
    await schedulerKnowsNodes(
      space,
      one.lines
        .slice(0, begins)
        .find(([word]) => word === 'node')?.[1]
        .split(' ')[0],
    );
    for (const [word, line] of one.lines.slice(begins)) {
      if (word === 'node') await addNode(line);
      else if (word === 'end') {
        const pod = pods.find(p => p.name === line);
        await must('DELETE', `/api/v1/namespaces/${pod.at}/pods/${pod.name}?gracePeriodSeconds=0`);
      } else if (word === 'change') {
        const [name, body] = [line.slice(0, line.indexOf(' ')), line.slice(line.indexOf(' ') + 1)];
        await must('PATCH', fill(name), fill(body), 'application/merge-patch+json');
      } else if (word === 'pod') {
        const pod = podBody(fill(line), null, space);
        await must('POST', `/api/v1/namespaces/${pod.at}/pods`, pod.text);
        pods.push(pod);
      } else if (word === 'expect') {
        const name = line.split(' ')[0],
          expected = fill(line.slice(name.length + 1)),
          pod = pods.find(p => p.name === name);
        const is = await place(pod, fits(expected), Date.now() + PATIENCE_MS);
        if (!fits(expected)(is)) wrong.push(`${name}: ${is}\n      expected: ${expected}`);
      }
    }
  } finally {
    for (const p of pods) await ask('DELETE', `/api/v1/namespaces/${p.at}/pods/${p.name}?gracePeriodSeconds=0`);
    for (const o of objects.reverse()) await ask('DELETE', o);
    for (const [word, line] of one.lines) if (word === 'node') await ask('DELETE', `/api/v1/nodes/${line.split(' ')[0]}`);
    await ask('DELETE', `/api/v1/namespaces/${space}`);
    if (one.lines.some(([word, line]) => word === 'node' && line.includes(':NoExecute'))) await controllersKnowNodes();
  }
  return wrong;
}

function read(file) {
  const cases = [];
  for (const line of fs.readFileSync(file, 'utf8').replace(/\n +/g, ' ').split('\n')) {
    const word = line.split(' ', 1)[0],
      value = line.slice(word.length + 1);
    if (line === '' || line[0] === '#') continue;
    if (word === 'case') cases.push({ name: value, file: path.basename(file), lines: [] });
    else if (['node', 'on', 'pod', 'object', 'expect', 'end', 'change'].includes(word)) cases[cases.length - 1].lines.push([word, value]);
    else throw new Error(`${file}: what is '${word}'?`);
  }
  return cases;
}

(async () => {
  let passed = 0,
    failed = 0;
  const base = Date.now() % 1e8;
  for (const one of files.flatMap(read).filter(c => c.name.includes(only))) {
    const wrong = await run(one, base + passed + failed).catch(e => [e.message]);
    if (wrong.length) console.log(`${one.file} ${one.name}\n   ${wrong.join('\n   ')}`);
    wrong.length ? failed++ : passed++;
  }
  agent.destroy();
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed ? 1 : 0;
})();
