// Pods on the cluster's real node.
'use strict';
const { execFile } = require('child_process');
const fs = require('fs');
const { IMAGE, admin, broken, expect, holds, pidOf, pod, range, read, until, work } = require('./cluster');
const { handlers, host, plain } = require('./servers');

const start = (ns, name, container, spec) =>
  admin.create(`${ns.api}/pods`, pod(name, { nodeName: 'node-1', restartPolicy: 'Never', ...spec }, container, { labels: { app: name } }));
const hasStarted = state => state.running || state.terminated;
const hasResult = state => hasStarted(state) || /Err|BackOff/.test(state.waiting?.reason);

const NET_RAW = 1n << 13n;
const dropsNetRaw = capabilities => async ns => {
  await start(ns, 'p', { command: ['grep', 'CapEff', '/proc/self/status'], securityContext: { capabilities } });
  await ns.untilContainer('p', state => state.terminated);
  const [, mask] = await until('its log is there', async () => /CapEff:\s+(\w+)/.exec((await admin.send('GET', `${ns.api}/pods/p/log`)).text));
  return (BigInt(`0x${mask}`) & NET_RAW ? broken : holds)(`CapEff ${mask}`);
};

// Serves the demo image to clients with the login. Their requests for a manifest wait for `release`.
function privateRegistry(login) {
  const blob = digest => fs.readFileSync(`build/images/blobs/${digest.replace(':', '/')}`);
  const manifest = JSON.parse(read('build/images/index.json')).manifests.find(m => m.annotations['org.opencontainers.image.ref.name'] === IMAGE);
  const registry = { address: `${host}:${plain.address().port}`, pulling: false };
  const released = new Promise(resolve => {
    registry.release = resolve;
  });
  handlers.v2 = async (request, response) => {
    if (request.headers.authorization !== `Basic ${btoa(login)}`) return response.writeHead(401, { 'WWW-Authenticate': 'Basic realm="guards"' }).end();
    const [, digest] = /\/blobs\/(sha256:\w+)$/.exec(request.url) ?? [];
    if (!request.url.includes('/manifests/')) return response.end(digest ? blob(digest) : '{}');
    registry.pulling = true;
    await released;
    return response.writeHead(200, { 'Content-Type': manifest.mediaType, 'Docker-Content-Digest': manifest.digest }).end(blob(manifest.digest));
  };
  fs.mkdirSync(`${work}/home/.config/containers`, { recursive: true });
  fs.writeFileSync(`${work}/home/.config/containers/registries.conf`, `[[registry]]\nlocation = "${registry.address}"\ninsecure = true\n`);
  return registry;
}

module.exports = {
  'drop-all-in-lower-case': dropsNetRaw({ drop: ['all'] }),
  'drop-one-in-lower-case': dropsNetRaw({ drop: ['net_raw'] }),
  'drop-wins-over-add': dropsNetRaw({ add: ['NET_RAW'], drop: ['NET_RAW'] }),

  // The container sends two requests on one connection. The response to the first waits until the pod is gone.
  async 'deleted-pod-stops'(ns) {
    const requests = [],
      url = `http://${host}:${plain.address().port}/${ns.name}`;
    handlers[ns.name] = (request, response) => requests.push({ socket: request.socket, response });
    await start(ns, 'p', { command: ['curl', '-s', url, url] }, { hostNetwork: true });
    const first = await until('the container has connected', () => requests[0]);
    expect(await admin.send('PATCH', `${ns.api}/pods/p`, { metadata: { annotations: { 'kubernetes.io/config.mirror': 'x' } } }), 200, 422);
    expect(await admin.send('DELETE', `${ns.api}/pods/p`), 200, 404);
    await until('the pod is gone', () => admin.isGone(`${ns.api}/pods/p`));
    first.response.end();
    await until('the container continues or is gone', () => requests[1] || first.socket.destroyed);
    requests[1]?.response.end();
    return requests[1] ? broken('the container runs after its pod is gone') : holds('the container has stopped');
  },

  async 'long-network-policy-isolates'(ns) {
    const addresses = {},
      names = ['client', 'long', 'short'];
    for (const name of names) await start(ns, name);
    for (const name of names) addresses[name] = (await ns.untilContainer(name, hasStarted)).podIP;
    const reaches = name =>
      new Promise((resolve, reject) => {
        const command = `curl -sf -m 2 -o /dev/null http://${addresses[name]}:8080; echo $?`;
        execFile(process.env.KUBECTL, ['exec', '-n', ns.name, 'client', '--', 'sh', '-c', command], (e, out) => (e ? reject(e) : resolve(out === '0\n')));
      });
    const allowOnly = (name, count) =>
      admin.create(`${ns.group('networking.k8s.io/v1')}/networkpolicies`, {
        metadata: { name },
        spec: {
          podSelector: { matchLabels: { app: name } },
          ingress: [
            {
              from: [{ namespaceSelector: { matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'In', values: range(count, i => `n${i}`) }] } }],
            },
          ],
        },
      });
    await until('both pods respond', async () => (await reaches('long')) && reaches('short'));
    await allowOnly('long', 1025);
    await allowOnly('short', 1);
    await until('the later policy is in force', async () => !(await reaches('short')));
    const verdict = (await reaches('long')) ? broken('a namespace that is not listed gets in') : holds('isolated');
    await admin.delete(`${ns.api}/pods`);
    return verdict;
  },

  async 'pull-serves-only-its-credentials'(ns) {
    const registry = privateRegistry('ann:sesame');
    const container = { image: `${registry.address}/private:1`, imagePullPolicy: 'Always', command: ['true'] };
    await admin.create(`${ns.api}/secrets`, {
      metadata: { name: 'login' },
      type: 'kubernetes.io/dockerconfigjson',
      stringData: { '.dockerconfigjson': JSON.stringify({ auths: { [registry.address]: { auth: btoa('ann:sesame') } } }) },
    });
    await start(ns, 'owner', container, { imagePullSecrets: [{ name: 'login' }] });
    await until('the first pull has begun', () => registry.pulling);
    await start(ns, 'stranger', container);
    await until('the second pod wants the image', () => ns.hasEvent('stranger', /^Pulling/));
    registry.release();
    await ns.untilContainer('owner', hasStarted);
    const { state } = (await ns.untilContainer('stranger', hasResult)).containerStatuses[0];
    await admin.delete(`${ns.api}/pods`);
    return hasStarted(state) ? broken('a pod without credentials ran the image') : holds(state.waiting.reason);
  },

  async 'nfs-server-is-no-option'(ns) {
    await start(ns, 'p', { volumeMounts: [{ name: 'v', mountPath: '/v' }] }, { volumes: [{ name: 'v', nfs: { server: '-oro', path: '/x' } }] });
    const verdict = await until('the agent has handled the volume', async () => {
      const [first] = read(`${work}/mount.nfs.arguments`).split(' ');
      if (first.startsWith('-')) return broken(`mount.nfs got ${first}`);
      return (await ns.hasEvent('p', /must not begin with '-'/)) && holds('the agent refuses it');
    });
    await admin.delete(`${ns.api}/pods`);
    return verdict;
  },

  // A pod of 8 KB whose variables expand to 100 MB.
  async 'expanded-variables-are-limited'(ns) {
    const peak = () => /VmHWM:\s+(\d+)/.exec(read(`/proc/${pidOf('node-1.nodeagent')}/status`))[1] >> 10,
      before = peak();
    const env = [{ name: 'A', value: 'x'.repeat(1000) }, { name: 'B', value: '$(A)'.repeat(1000) }, ...range(100, i => ({ name: `V${i}`, value: '$(B)' }))];
    await start(ns, 'p', { command: ['true'], env });
    await ns.untilContainer('p', hasResult);
    const growth = peak() - before;
    await admin.delete(`${ns.api}/pods`);
    return (growth > 80 ? broken : holds)(`the agent's peak memory grew by ${growth} MiB`);
  },
};
