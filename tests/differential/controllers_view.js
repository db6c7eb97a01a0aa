// Reduces what a cluster has of one scenario to what two correct clusters must have in common, and lists where two such views differ.
// It also knows which states are only passing, because a controller waits for a timer. controllers_compare.js calls it.
const { hasEnded } = require('./controllers_cluster.js');

/** @typedef {import('./controllers_cluster.js').Scene} Scene */
/** @typedef {Map<string, string[]>} View for each "Kind name" the objects as sorted JSON; generated names make several */

const DROPPED = new Set(['managedFields', 'resourceVersion', 'generation', 'uid', 'apiVersion', 'lastProbeTime', 'lastHeartbeatTime', 'resync']);
const UNORDERED = new Set([
  'addresses',
  'notReadyAddresses',
  'endpoints',
  'subsets',
  'ports',
  'finalizers',
  'taints',
  'volumes',
  'volumesAttached',
  'active',
  'rules',
]);
const MASKS = [
  [/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'UID'],
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, 'TIME'],
  [/\b10\.\d+\.\d+\.\d+/g, 'IP'],
  [/"w-[a-z0-9-]+"(?= is forbidden|: )/g, 'NAME'], // of an object that was never created
  [/used: pods=\d+/g, 'used: pods=N'], // at the moment of a refusal
  [/\bcsi-[0-9a-f]{64}/g, 'csi-HASH'],
  [/^(LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0t|ZXlK).*/, 'SIGNED'], // a certificate or a token in base64
];

/** @type {(scene: Scene, text: string) => string} */
function mask(scene, text) {
  if (text.length < 2) return text;
  const masked = MASKS.reduce((all, [pattern, word]) => all.replace(pattern, word), text);
  return masked.replaceAll(scene.id, 'NS').replace(/[a-z0-9]{5,}/g, word => scene.aliases.get(word) ?? word);
}

const isEmpty = value => value === undefined || value === null || (typeof value === 'object' && Object.keys(value).length === 0);
const byText = (a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1);

// How empty values are printed is the API server's matter, which tests/differential/run compares.
function reduce(scene, value, key, generation) {
  if (typeof value === 'string') return mask(scene, value);
  if (key === 'observedGeneration') return value === generation ? 'current' : 'behind';
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value) && key !== 'conditions') {
    const list = value.map(one => reduce(scene, one, '', generation));
    return UNORDERED.has(key) ? list.sort(byText) : list;
  }
  const members = Array.isArray(value) ? value.map(({ type, ...rest }) => [type, rest]) : Object.entries(value);
  const kept = members.filter(([name]) => !DROPPED.has(name)).map(([name, one]) => [mask(scene, name), reduce(scene, one, name, generation)]);
  return Object.fromEntries(kept.filter(([, one]) => !isEmpty(one)).sort(([a], [b]) => (a < b ? -1 : 1)));
}

const reduced = new WeakMap();
function textOf(scene, object) {
  if (reduced.get(object)?.aliases !== scene.aliases.size) {
    const tree = reduce(scene, object, '', object.metadata.generation);
    delete tree.status?.conditions?.PodScheduled?.message; // it counts the nodes of all scenarios
    reduced.set(object, { aliases: scene.aliases.size, text: JSON.stringify(tree) });
  }
  return reduced.get(object).text;
}

/** @type {(scene: Scene, kind: string) => Record<string, any>[]} */
const all = (scene, kind) => [...scene.objects.get(kind).values()];

/** @type {(scene: Scene) => View} */
function viewOf(scene) {
  const view = new Map();
  for (const kind of scene.objects.keys())
    for (const object of all(scene, kind)) {
      const key = `${kind} ${mask(scene, object.metadata.name)}`;
      view.set(key, [...(view.get(key) ?? []), textOf(scene, object)].sort());
    }
  // Whether a pod had to wait for a moment, for example for its volume, is a race.
  const waiting = all(scene, 'Pod')
    .filter(pod => !pod.spec.nodeName)
    .map(pod => mask(scene, pod.metadata.name));
  for (const [text, { reason, involvedObject }] of scene.events)
    if (reason !== 'FailedScheduling' || waiting.includes(mask(scene, involvedObject.name))) view.set(`Event of ${mask(scene, text)}`, ['{}']);
  return new Map([...view].sort(([a], [b]) => (a < b ? -1 : 1)));
}

function differing(real, ours, path) {
  const isMap = value => value === undefined || (typeof value === 'object' && !Array.isArray(value));
  const bothLists = Array.isArray(real) && Array.isArray(ours) && real.length === ours.length;
  const shown = value => JSON.stringify(value) ?? 'absent';
  if (shown(real) === shown(ours)) return [];
  if (!bothLists && !(isMap(real) && isMap(ours))) return [{ field: path, real: shown(real), here: shown(ours) }];
  return Object.keys({ ...real, ...ours }).flatMap(key => differing(real?.[key], ours?.[key], `${path}.${key}`));
}

// What an entry needs to know to accept a difference only where it is known.
const REMARKS = [
  [/"podManagementPolicy":"Parallel"/, ' (Parallel)'],
  [/"type":"OnDelete"/, ' (OnDelete)'],
  [/"finalizers":\["foregroundDeletion"\]/, ' (foreground)'],
  [/"reason":"(MaxFailedIndexesExceeded|SuccessPolicy)"/, ' (ended early)'],
];
const remark = text => REMARKS.map(([pattern, word]) => (pattern.test(text) ? word : '')).join('');

/** `set` explains the differences of revisions. @type {(real: View, ours: View, set?: Record<string, any>) => import('./client.js').Difference[]} */
function differences(real, ours, set = {}) {
  return [...new Set([...real.keys(), ...ours.keys()])].flatMap(key => {
    const [a, b] = [real, ours].map(view => view.get(key) ?? []);
    if (a.length === b.length)
      return a.flatMap((text, i) =>
        text === b[i] ? [] : differing(JSON.parse(text), JSON.parse(b[i]), '').map(one => ({ where: key + remark(text), ...one })),
      );
    const where = key + (key.startsWith('ControllerRevision ') ? remark(JSON.stringify(set)) : '');
    return [{ where, field: 'count', real: String(a.length), here: String(b.length) }];
  });
}

function isInBackoff(scene, { metadata, spec, status }) {
  const decided = status.conditions?.some(({ type }) => type !== 'Suspended');
  const failedIndexes = (status.failedIndexes || '').split(',').reduce((n, range) => n + (range ? range.split('-').at(-1) - range.split('-')[0] + 1 : 0), 0);
  const left = spec.completions === undefined ? (status.succeeded ? 0 : Infinity) : spec.completions - (status.succeeded ?? 0) - failedIndexes;
  if (decided || spec.suspend || spec.managedBy || metadata.deletionTimestamp || all(scene, 'ResourceQuota').length > 0) return false;
  return (status.active ?? 0) + (spec.podReplacementPolicy === 'Failed' ? status.terminating : 0) < Math.min(spec.parallelism, left);
}

/** Why a scene will still change although it is quiet; undefined if it will not. @type {(scene: Scene) => string | undefined} */
function pendingIn(scene) {
  for (const pod of all(scene, 'Pod')) {
    const { name, deletionTimestamp, ownerReferences } = pod.metadata;
    const lost = pod.spec.nodeName ? !scene.objects.get('Node').has(pod.spec.nodeName) : deletionTimestamp;
    if (lost && !(hasEnded(pod) && deletionTimestamp)) return `the pod ${mask(scene, name)} awaits its collection`;
    const served = scene.objects.get('Node').has(pod.spec.nodeName) && !scene.silent.has(pod.spec.nodeName);
    const stops = deletionTimestamp && !pod.metadata.annotations?.lingers && pod.metadata.deletionGracePeriodSeconds > 0;
    if (served && (stops || (!deletionTimestamp && pod.status.phase === 'Pending'))) return 'a pod awaits its node';
    const mayBeHeld = pod.spec.resourceClaims; // without its claim it gets no condition
    if (!pod.spec.nodeName && pod.status.phase === 'Pending' && !pod.status.conditions?.length && !mayBeHeld) return 'a pod awaits the scheduler';
    if (hasEnded(pod) && !deletionTimestamp && ownerReferences?.[0].kind === 'DaemonSet') return 'a daemon awaits its replacement';
  }
  return all(scene, 'Job').some(job => isInBackoff(scene, job)) ? 'a Job awaits its next pod' : undefined;
}

/** The scene's pods in an order that is the same on both sides. @type {(scene: Scene) => Record<string, any>[]} */
function podsInOrder(scene) {
  const rank = ({ metadata, spec, status }) => {
    const ready = status.conditions?.find(({ type }) => type === 'Ready')?.status;
    const facts = [metadata.deletionTimestamp ? 1 : 0, hasEnded({ status }), metadata.name, spec.nodeName, status.phase, ready];
    return mask(scene, JSON.stringify([...facts, metadata.labels?.app, metadata.ownerReferences?.length, status.initContainerStatuses]));
  };
  return all(scene, 'Pod').sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
}

module.exports = { all, viewOf, differences, pendingIn, podsInOrder };
