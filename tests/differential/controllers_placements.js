// Makes a cluster of 3 to 24 nodes from a seed, with running pods and pods to schedule, for controllers_scores.js.
const { chooser } = require('./controllers_generated.js');

const HOST = 'kubernetes.io/hostname';
const ZONE = 'topology.kubernetes.io/zone';
const SEAT = 'example.com/seat'; // the running pods take all, so a pod that needs one must preempt
const APPS = ['replica', 'served', 'job', 'bare'];
const PRIORITIES = { 'scores-low': -10, 'scores-middle': 0, 'scores-high': 10, 'scores-top': 100 };
const IMAGES = { 'small:1': 4e7, 'host:5000/middle:latest': 6e8, 'large:1': 3e9 };

const range = count => Array.from({ length: count }, (_, i) => i);
const rarely = (pick, value) => pick(value, undefined, undefined, undefined);
const selector = app => ({ matchLabels: { app } });

function container(pick, name) {
  const requests = { cpu: pick(undefined, '0', '50m', '330m', '1'), memory: pick(undefined, '64Mi', '700M', '1Gi') };
  return { name, image: pick('absent:1', 'small:1', 'host:5000/middle', 'large:1'), resources: { requests } };
}

function podTerms(pick) {
  const term = () => ({ topologyKey: pick(HOST, ZONE, 'rack'), labelSelector: selector(pick(...APPS)) });
  const preference = () => ({ weight: pick(1, 29, 100), podAffinityTerm: term() });
  return {
    requiredDuringSchedulingIgnoredDuringExecution: rarely(pick, [term()]),
    preferredDuringSchedulingIgnoredDuringExecution: range(pick(0, 1, 2)).map(preference),
  };
}

function pod(pick, name, priorityClassName, seats) {
  const app = pick('replica', ...APPS);
  const owner = { replica: ['apps/v1', 'ReplicaSet'], job: ['batch/v1', 'Job'] }[app];
  const ownerReferences = owner && [{ apiVersion: owner[0], kind: owner[1], name: app, uid: app, controller: true }];
  const containers = range(pick(1, 1, 2)).map(i => container(pick, `c${i}`));
  containers[0].resources.limits = { [SEAT]: String(seats) };
  return {
    metadata: { name, labels: { app }, ownerReferences },
    spec: {
      priorityClassName,
      containers,
      initContainers: rarely(pick, [{ ...container(pick, 'init'), restartPolicy: pick(undefined, 'Always') }]),
      affinity: { podAffinity: rarely(pick, podTerms(pick)), podAntiAffinity: rarely(pick, podTerms(pick)) },
    },
  };
}

function pendingPod(pick, ...rest) {
  const one = pod(pick, ...rest);
  const preference = key => ({ weight: pick(1, 37, 100), preference: { matchExpressions: [{ key, operator: 'Exists' }] } });
  const constraint = topologyKey => ({
    topologyKey,
    maxSkew: pick(1, 1, 2, 5),
    whenUnsatisfiable: pick('ScheduleAnyway', 'ScheduleAnyway', 'DoNotSchedule'),
    labelSelector: selector(pick(...APPS)),
    nodeAffinityPolicy: rarely(pick, 'Ignore'),
    nodeTaintsPolicy: rarely(pick, 'Honor'),
  });
  const preferences = pick([], ['disk'], ['disk', 'rack']).map(preference);
  one.spec.affinity.nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: preferences };
  one.spec.volumes = rarely(pick, [{ name: 'v', image: { reference: pick('absent:1', 'large:1') } }]);
  one.spec.nodeSelector = rarely(pick, { disk: 'ssd' });
  one.spec.tolerations = rarely(pick, [{ key: 'a', operator: 'Exists' }]);
  one.spec.topologySpreadConstraints = pick([], [], [], [ZONE], [HOST], [HOST, 'rack']).map(constraint);
  return one;
}

function node(pick, name, zones, seats) {
  const labels = { [HOST]: name, [ZONE]: pick(...zones), rack: pick(undefined, 'r', 's', 't'), disk: pick(undefined, 'ssd') };
  const taint = key => ({ key, effect: pick('PreferNoSchedule', 'PreferNoSchedule', 'NoSchedule') });
  const capacity = { cpu: pick('2', '3500m', '16'), memory: pick('3Gi', '7G', '64Gi'), pods: '9', [SEAT]: String(seats) };
  const images = Object.entries(IMAGES).map(([image, sizeBytes]) => ({ names: [image], sizeBytes }));
  return {
    metadata: { name, labels },
    spec: { taints: pick([], [], [], ['a'], ['a', 'b']).map(taint) },
    status: { capacity, allocatable: capacity, images: images.filter(() => pick(true, false)) },
  };
}

/** All names begin with `id`. No two running pods have the same start time, so preemption has no ties. */
function placement(seed, id) {
  const pick = chooser(seed);
  const zones = pick([undefined], ['a', 'b', 'c'], ['a', 'b', undefined]);
  const seats = range(3 + pick(...range(22))).map(() => pick(0, 0, 1, 2, 3));
  const nodes = seats.map((count, i) => node(pick, `${id}-n${i}`, zones, count));
  const hosts = seats.flatMap((count, i) => range(count).map(() => nodes[i].metadata.name));
  const running = hosts.map((nodeName, i) => {
    const one = pod(pick, `${id}-r${i}`, pick('scores-low', 'scores-middle', 'scores-high'), 1);
    const startTime = new Date(Date.UTC(2020, pick(...range(12)), 1, 0, i)).toISOString().replace('.000', '');
    return { ...one, spec: { ...one.spec, nodeName }, status: { startTime } };
  });
  const pending = range(4).map(i => pendingPod(pick, `${id}-p${i}`, 'scores-low', 0));
  pending.push(pendingPod(pick, `${id}-preemptor`, pick('scores-high', 'scores-top'), pick(1, 1, 2)));
  return { nodes, running, pending, disruptionsAllowed: pick(0, 0, 1) };
}

const template = { metadata: { labels: { app: 'replica' } }, spec: { containers: [{ name: 'c', image: 'i' }] } };
/** What all clusters share: kind, name and the rest. */
const fixtures = [
  ['ServiceAccount', 'default', { automountServiceAccountToken: false }],
  ['Service', 'served', { spec: { clusterIP: 'None', selector: { app: 'served' } } }],
  ['ReplicaSet', 'replica', { spec: { selector: selector('replica'), template } }],
  ['PodDisruptionBudget', 'replica', { spec: { selector: selector('replica') } }],
  ...Object.entries(PRIORITIES).map(([name, value]) => ['PriorityClass', name, { value }]),
];

module.exports = { placement, fixtures };
