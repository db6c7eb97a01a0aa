// A process's CPU time grows linearly with the size of its input. Each check compares a quarter of its size with the whole.
'use strict';
const fs = require('fs');
const { admin, broken, expect, holds, pidOf, pod, range, read, rule, signIn, sleep, until } = require('./cluster');

const RATIO_MAX = 6; // linear work gives 4, and quadratic work 16
const NOISE_MS = 150; // less CPU time than this counts as linear; the sizes cost 15142c97 about a second
const APISERVER = 'master-1.apiserver',
  REVIEWS = '/apis/authentication.k8s.io/v1/selfsubjectreviews';

// The CPU time of a process's event loop, once that has no work left.
function idleCpuMs(program) {
  const proc = `/proc/${pidOf(program)}`,
    cpuMs = () => parseInt(fs.readFileSync(`${proc}/schedstat`, 'utf8'), 10) / 1e6;
  return until(`${program} is idle`, async () => {
    const before = cpuMs();
    await sleep(100);
    return /^State:\s+S/m.test(read(`${proc}/status`)) && cpuMs() - before < 5 && cpuMs();
  });
}

// `prepare` gets the namespace, a size and an unused name, and returns the work to measure.
// Unrelated work weighs most on the small size, so that counts with the lower of two measurements.
const linear = (program, size, prepare) => async ns => {
  const costs = [];
  for (const n of [size / 4, size / 4, size]) {
    const work = await prepare(ns, n, `n${costs.length}`),
      before = await idleCpuMs(program);
    await work();
    costs.push(Math.round((await idleCpuMs(program)) - before));
  }
  await admin.delete(ns.api);
  await until('the namespace is gone', () => admin.isGone(ns.api));
  const small = Math.min(costs[0], costs[1]),
    large = costs[2];
  return (large > NOISE_MS && large > RATIO_MAX * small ? broken : holds)(`${small} ms of CPU time for ${size / 4}, ${large} ms for ${size}`);
};

const map = (n, value, prefix = 'k') => Object.fromEntries(range(n, i => [`${prefix}${i}`, value]));

// Any user may send a SelfSubjectReview.
const review = (type, body) => (ns, n) => {
  const user = signIn(`/CN=${ns.name}`);
  return async () => expect(await user.send('POST', REVIEWS, body(n), { 'Content-Type': type }), 201, 400);
};

const varint = n => (n < 128 ? [n] : [(n & 127) | 128, ...varint(n >> 7)]);
function field(number, parts) {
  const bytes = Buffer.concat(parts.map(part => Buffer.from(part)));
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(bytes.length)]), bytes]);
}
function protobufReview(labels) {
  const metadata = field(
    1,
    range(labels, i => field(11, [field(1, [`k${i}`]), field(2, ['v'])])),
  );
  return Buffer.concat([Buffer.from('k8s\0'), field(1, [field(1, ['authentication.k8s.io/v1']), field(2, ['SelfSubjectReview'])]), field(2, [metadata])]);
}

// A refusal for the object's size also limits the work.
const createAndPatch = (collection, spec) => (ns, n, name) => async () => {
  const response = await admin.send('POST', collection(ns), { metadata: { name }, spec: spec(n) });
  if (response.status === 422 && /at most/.test(response.text)) return;
  expect(response, 201);
  await admin.must('PATCH', `${collection(ns)}/${name}`, { spec: spec(n) }, { 'Content-Type': 'application/strategic-merge-patch+json' });
};

const extendedResources = (n, name, spec) => pod(name, spec, { resources: { limits: map(n, '1', 'example.com/r') } });
// Returns when the controller has calculated the quota's status.
async function setQuota(ns, pods) {
  const quota = { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'q' }, spec: { hard: { pods: `${pods}`, 'requests.example.com/r0': '9' } } };
  await admin.must('PATCH', `${ns.api}/resourcequotas/q?fieldManager=m`, quota, { 'Content-Type': 'application/apply-patch+yaml' });
  await until('the quota has its status', async () => (await admin.get(`${ns.api}/resourcequotas/q`)).status?.hard?.pods === `${pods}`);
}

module.exports = {
  'cost-of-yaml-nesting': linear(
    APISERVER,
    24000,
    review('application/yaml', n => '['.repeat(n)),
  ),
  'cost-of-yaml-anchors': linear(
    APISERVER,
    24000,
    review('application/yaml', n => `items: [${range(n, i => `&a${i} x`)}]`),
  ),
  'cost-of-protobuf-map': linear(APISERVER, 24000, review('application/vnd.kubernetes.protobuf', protobufReview)),

  // Every size has a fixed cost of about 150 ms in 15142c97, so this one must be larger.
  'cost-of-escalation-check': linear(APISERVER, 460, async (ns, n) => {
    const user = (ns.admin ??= await ns.user('admin')),
      names = range(n, i => `n${i}`);
    const role = { metadata: { name: 'r' }, rules: [{ verbs: names, apiGroups: names, resources: names }] };
    return async () => expect(await user.send('POST', `${ns.rbac}/roles`, role), 403);
  }),

  // n changes of a small Role beside n large ones. The user's request needs the changed Roles.
  'cost-of-role-changes': linear(APISERVER, 60, async (ns, n) => {
    const user = (ns.viewer ??= await ns.user('view')),
      rules = [
        rule(
          '',
          range(8000, i => `r${i}`),
          ['get'],
        ),
      ];
    await admin.delete(`${ns.rbac}/roles`);
    await admin.create(`${ns.rbac}/roles`, { metadata: { name: 'small' } });
    for (let i = 0; i < n; i++) await admin.create(`${ns.rbac}/roles`, { metadata: { name: `large${i}` }, rules });
    return async () => {
      for (let i = 0; i < n; i++) {
        await admin.patch(`${ns.rbac}/roles/small`, { metadata: { labels: { change: `${i}` } } });
        await user.get(`${ns.api}/pods`);
      }
    };
  }),

  'cost-of-node-selector': linear(
    APISERVER,
    16000,
    createAndPatch(
      ns => `${ns.api}/pods`,
      n => pod('', { nodeSelector: map(n, 'v') }).spec,
    ),
  ),
  'cost-of-match-labels': linear(
    APISERVER,
    12000,
    createAndPatch(
      ns => `${ns.group('networking.k8s.io/v1')}/networkpolicies`,
      n => ({ ingress: [{ from: [{ podSelector: { matchLabels: map(n, 'v') } }] }] }),
    ),
  ),
  'cost-of-limit-range': linear(
    APISERVER,
    16000,
    createAndPatch(
      ns => `${ns.api}/limitranges`,
      n => ({ limits: [{ type: 'Container', default: map(n, '1', 'example.com/r') }] }),
    ),
  ),

  'cost-of-endpoint-ports': linear(
    APISERVER,
    20000,
    (ns, n) => () =>
      admin.create(`${ns.api}/endpoints?dryRun=All`, {
        metadata: { name: 'e' },
        subsets: [{ addresses: [{ ip: '192.0.2.1' }], ports: range(n, i => ({ name: `p${i}`, port: i + 1 })) }],
      }),
  ),

  'cost-of-resources-in-apiserver': linear(APISERVER, 12000, async (ns, n, name) => {
    await setQuota(ns, 10);
    return () => admin.create(`${ns.api}/pods?dryRun=All`, extendedResources(n, name));
  }),

  'cost-of-resources-in-controllers': linear('master-1.controllers', 10000, async (ns, n, name) => {
    await admin.delete(`${ns.api}/pods`);
    await setQuota(ns, 10);
    return async () => {
      await admin.create(`${ns.api}/pods`, extendedResources(n, name));
      await setQuota(ns, 11);
    };
  }),

  'cost-of-resources-in-scheduler': linear('master-1.scheduler', 12000, async (ns, n, name) => {
    await admin.delete(`${ns.api}/pods`);
    return async () => {
      await admin.create(`${ns.api}/pods`, extendedResources(n, name, { schedulerName: 'default-scheduler' }));
      await until('the scheduler has decided', async () => (await admin.get(`${ns.api}/pods/${name}`)).status.conditions?.length);
    };
  }),

  'cost-of-env-from': linear('node-1.nodeagent', 2800, async (ns, n, name) => {
    const envFrom = range(8, i => ({ prefix: `P${i}_`, configMapRef: { name } }));
    await admin.create(`${ns.api}/configmaps`, { metadata: { name }, data: map(n, 'v') });
    return async () => {
      await admin.create(`${ns.api}/pods`, pod(name, { nodeName: 'node-1', restartPolicy: 'Never' }, { command: ['true'], envFrom }));
      await ns.untilContainer(name, state => state.terminated);
    };
  }),
};
