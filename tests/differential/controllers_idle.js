// Makes the second writes of second_writes.js while controllers run, and requires that they then stop writing.
// tests/differential/controllers starts it, with a pattern for the names of the worlds.
//
// A world is a namespace with working objects. One object of each kind and owner gets the writes, also of those that
// controllers have made. The world must come to rest after each write, and the copies stay until the end.
const { setTimeout: pause } = require('timers/promises');
const { servers, request, read, finish } = require('./client.js');
const { Cluster, pathOf } = require('./controllers_cluster.js');
const s = require('./controllers_steps.js');
const { all } = require('./controllers_view.js');
const { copyOf, fieldChanges } = require('./second_writes.js');

/** @typedef {Record<string, any>} Json */
/** @typedef {import('./controllers_cluster.js').Scene} Scene */

const isReal = process.env.SIDE === 'real';
const REST_MS = isReal ? 300 : 60; // between two writes, so that the controllers see each state
const IDLE_MS = 40000; // longer than the periods of the autoscalers and of the nodes' monitor
const DEADLINE_MS = 240000;
const cluster = new Cluster(servers.at(isReal ? 0 : -1), 10000);

const autoscaler = s.object('HorizontalPodAutoscaler', 'w', {
  spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'w' }, maxReplicas: 3 },
});
const role = (name, rest, labels) => s.object('ClusterRole', `@-${name}`, rest, { labels });
const worlds = {
  deployment: [s.workload('Deployment', { replicas: 2 }), s.service(), s.budget({ minAvailable: 1 })],
  autoscaler: [s.workload('Deployment', { replicas: 0 }), autoscaler], // with replicas, it would warn of no metrics
  replicaset: [s.quota({ pods: '50' }), s.workload('ReplicaSet', { replicas: 2 })],
  replicationcontroller: [s.workload('ReplicationController', { replicas: 2 })],
  statefulset: [s.storageClass(), s.service({ clusterIP: 'None' }), s.workload('StatefulSet', { replicas: 2, volumeClaimTemplates: s.volumeClaimTemplates })],
  daemonset: [s.workload('DaemonSet')],
  job: [s.workload('Job', { parallelism: 2 })],
  cronjob: [s.object('CronJob', 'w', { spec: { schedule: '0 0 1 1 *', jobTemplate: { spec: s.jobSpec() } } })],
  mirror: [
    s.service({ selector: undefined }),
    s.object('Endpoints', 'w', { subsets: [{ addresses: [{ ip: '10.9.0.1' }], ports: [{ name: 'web', port: 80 }] }] }),
  ],
  credentials: [
    role('part', { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }] }, { part: '@' }),
    role('all', { aggregationRule: { clusterRoleSelectors: [{ matchLabels: { part: '@' } }] } }),
    s.object('Secret', 'token', { type: 'kubernetes.io/service-account-token' }, { annotations: { 'kubernetes.io/service-account.name': 'default' } }),
  ],
};

const failures = [];
const coveredKinds = new Set();
let accepted = 0;

/** A world that does not come to rest ends its test. @type {(scene: Scene, after: string) => Promise<void>} */
async function rest(scene, after) {
  const deadline = Date.now() + DEADLINE_MS / 4;
  for (let seen = -1; seen !== scene.changes; await pause(REST_MS)) {
    if (Date.now() > deadline) throw new Error(`no rest after ${after}`);
    seen = scene.changes;
  }
}

/**
 * `find` returns the subject's name. A controller may replace its object by one with another name.
 * @type {(scene: Scene, collection: string, find: () => string | undefined, manifest?: Json) => Promise<void>}
 */
async function secondWrites(scene, collection, find, manifest) {
  const live = async () => (await cluster.ask('GET', `${collection}/${find()}`)).object;
  const write = async (what, verb, body, path = `${collection}/${find()}`) => {
    const { status, object } = await cluster.ask(verb, path, body);
    if (status >= 500) failures.push(`${path} ${what}: ${status} ${object.message}`);
    if (status >= 300) return false;
    accepted++;
    await rest(scene, `${path} ${what}`);
    return true;
  };
  const original = await live();
  const { metadata, status, ...content } = original;
  const declared = manifest ?? { ...content, metadata: { labels: metadata.labels } };
  const written = () => ({ ...declared, metadata: { ...declared.metadata, name: find() } });
  coveredKinds.add(original.kind);

  for (const { name, change, back } of await fieldChanges(collection, original))
    if (await write(name, 'MERGE', change)) await write(`${name} and back`, 'MERGE', back);

  await write('replaced by its manifest', 'PUT', written());
  await write('replaced by itself', 'PUT', await live());
  await write('applied', 'APPLY', written(), `${collection}/${find()}?fieldManager=applier&force=true`);
  const label = client => write('patched at once', 'MERGE', { metadata: { labels: { [`client-${client}`]: 'a' } } });
  await Promise.all(Array.from({ length: 8 }, (_, client) => label(client)));
  await write('copied', 'POST', copyOf(await live(), `${find()}-copy`), collection);
}

const ownerOf = object => object.metadata.ownerReferences?.[0].kind;
const isRunning = pod => pod.status.phase === 'Running';

/** @type {(name: string, objects: Json[]) => Promise<Scene>} */
async function build(name, objects) {
  const scene = cluster.open(`${name}0`);
  const hand = { cluster, scene, written: new Map(), outcomes: [] };
  const awaited = async (what, holds) => {
    for (const deadline = Date.now() + DEADLINE_MS; !holds(scene); await pause(100)) if (Date.now() > deadline) throw new Error(`${what} did not come`);
  };
  await s.begin.run(hand);
  await awaited('the nodes', s.begin.until);
  await s.create(...objects).run(hand);
  const refusal = hand.outcomes.find(outcome => outcome !== 'done');
  if (refusal) throw new Error(`an object was refused: ${refusal}`);

  const hasPods = objects.some(({ spec }) => spec?.template && spec.replicas !== 0);
  await awaited('the objects', () => objects.every(({ kind }) => scene.objects.get(kind)?.size !== 0));
  await awaited('two running pods', () => !hasPods || all(scene, 'Pod').filter(isRunning).length === 2);
  await rest(scene, 'its creation');
  return scene;
}

// Every world has these kinds. Their changes matter most in a world with pods, claims and a Service.
const SHARED_KINDS = ['Namespace', 'Node', 'ConfigMap', 'ServiceAccount'];

/** @type {(name: string, objects: Json[]) => Promise<void>} */
async function play(name, objects) {
  const scene = await build(name, objects);
  const manifests = JSON.parse(JSON.stringify(objects).replaceAll('@', scene.id));
  const kinds = [...scene.objects.keys()].filter(kind => name === 'statefulset' || !SHARED_KINDS.includes(kind));
  const subjects = kinds.flatMap(kind => all(scene, kind).map(one => ({ kind, first: one })));
  const seen = new Set();
  for (const { kind, first } of subjects) {
    const manifest = manifests.find(one => one.kind === kind && one.metadata.name === first.metadata.name);
    const key = `${kind} ${manifest?.metadata.name ?? ownerOf(first)}`;
    if (seen.has(key)) continue;
    seen.add(key);

    const successor = () => all(scene, kind).find(one => ownerOf(one) === ownerOf(first))?.metadata.name;
    const find = () => (scene.objects.get(kind).has(first.metadata.name) ? first.metadata.name : successor());
    if (find()) await secondWrites(scene, pathOf(kind, scene.id), find, manifest);
  }
}

// The smallest objects stand in for the kinds that no world has.
async function playOtherKinds() {
  const scene = await build('others', []);
  for (const { path, body } of read('requests/smallest.txt').flat().map(request)) {
    const manifest = JSON.parse(body.replaceAll('"default"', `"${scene.id}"`));
    if (manifest.kind.endsWith('Review') || coveredKinds.has(manifest.kind)) continue;
    const collection = path.replace('/default/', `/${scene.id}/`);
    const { status, object } = await cluster.ask('POST', collection, manifest);
    if (status !== 201) throw new Error(`${collection}: ${object.message}`);
    await secondWrites(scene, collection, () => manifest.metadata.name, manifest);
  }
}

// Counts requests instead of revisions, because a loop may repeat a write that is refused or changes nothing.
async function writeCounts() {
  const { text } = await cluster.ask('GET', '/metrics');
  const isWrite = line => /^apiserver_request_total\{.*verb="(POST|PUT|PATCH|APPLY|DELETE)/.test(line);
  const counts = text.split('\n').filter(line => isWrite(line) && !/resource="(leases|\w*reviews)"/.test(line));
  if (counts.length === 0) throw new Error('the API server reports no writes at all');
  return counts;
}

/** Returns the counters that still grow at the deadline. @type {() => Promise<string[]>} */
async function awaitIdle() {
  const deadline = Date.now() + DEADLINE_MS;
  let [counts, since] = [await writeCounts(), Date.now()];
  const grown = new Map();
  while (Date.now() - since < IDLE_MS) {
    if (Date.now() > deadline) return [...grown].filter(([, at]) => at > Date.now() - IDLE_MS).map(([name]) => name);
    await pause(1000);
    const now = await writeCounts();
    for (const line of now.filter(one => !counts.includes(one))) grown.set(line.split(' ')[0], (since = Date.now()));
    counts = now;
  }
  return [];
}

/** Names the objects of a loop that makes revisions. @type {() => Promise<string[]>} */
async function changingObjects() {
  const versions = () =>
    [...cluster.scenes.values()].flatMap(scene =>
      [...[...scene.objects.keys()].flatMap(kind => all(scene, kind)), ...scene.events.values()].map(
        ({ kind, metadata, message }) => `${scene.id} ${kind} ${metadata.name} ${message ?? ''} at ${metadata.resourceVersion}`,
      ),
    );
  const before = new Set(versions());
  await pause(IDLE_MS);
  return versions().filter(one => !before.has(one));
}

async function main() {
  const only = new RegExp(process.argv[2] ?? '');
  const reported = name => error => failures.push(`${name}: ${error.message}`);
  await cluster.start();
  const chosen = Object.entries(worlds).filter(([name]) => only.test(name));
  await Promise.all(chosen.map(([name, objects]) => play(name, objects).catch(reported(name))));
  if (!process.argv[2]) await playOtherKinds().catch(reported('others'));

  const growing = await awaitIdle();
  if (growing.length > 0) failures.push(...[...growing, ...(await changingObjects())].map(one => `still written: ${one}`));
  if (accepted === 0) failures.push('no write was accepted');
  finish(
    failures.map(failure => `FAILED ${failure}`),
    `${accepted} second writes to ${coveredKinds.size} kinds, then ${growing.length > 0 ? 'further' : 'no'} writes`,
  );
}

main();
