// The objects and steps of which scenarios are made. A step does the same to either cluster. In names and objects, "@" stands for
// the scenario's namespace, which also begins the names of its cluster-scoped objects.
const { kinds, pathOf, exited, stamp, PROVISIONER, LONG_AGO } = require('./controllers_cluster.js');
const { all, podsInOrder } = require('./controllers_view.js');

/** @typedef {Record<string, any>} Json */
/** @typedef {import('./controllers_cluster.js').Scene} Scene */
/**
 * One side of a step in progress.
 * @typedef {object} Hand
 * @property {import('./controllers_cluster.js').Cluster} cluster
 * @property {Scene} scene
 * @property {Map<string, number>} written by kind, the version that the watch must show before the step can be over
 * @property {string[]} outcomes of its requests, which are compared
 */
/** @typedef {{text: string, run: (hand: Hand) => Promise<unknown>, until?: (scene: Scene) => boolean}} Step */

const HOLD = 'example.com/hold';

/** @type {(hand: Hand, verb: string, kind: string, name?: string, body?: Json) => Promise<Json>} */
async function ask({ cluster, scene, written, outcomes }, verb, kind, name, body) {
  const here = text => text.replace(/@(?![a-z])/g, scene.id);
  const [, namespace = body?.metadata?.namespace ?? scene.id, rest] = (name ?? '').match(/^(?:(kube-[a-z]+)\/)?(.*)$/);
  const { status, object } = await cluster.ask(verb, pathOf(kind, namespace, here(rest)), body && JSON.parse(here(JSON.stringify(body))));
  outcomes.push(status < 300 ? 'done' : status === 400 || status === 422 ? `invalid ${kind}: ${object.message}` : String(status));
  if (object.kind === kind && verb !== 'DELETE' && scene.objects.has(kind)) written.set(kind, Number(object.metadata.resourceVersion));
  return object;
}

// --- objects ---

const object = (kind, name, rest, metadata) => ({ apiVersion: kinds.get(kind).apiVersion, kind, metadata: { name, ...metadata }, ...rest });
const labels = { app: 'w' };
const containers = (image, more) => [{ name: 'c', image, ports: [{ name: 'web', containerPort: 8080 }], ...more }];
const podSpec = spec => ({ nodeSelector: { scenario: '@' }, automountServiceAccountToken: false, containers: containers('one'), ...spec });
const template = spec => ({ metadata: { labels }, spec: podSpec(spec) });
const pod = (name, spec, metadata) => object('Pod', name, { spec: podSpec(spec) }, { labels, ...metadata });
const jobSpec = (spec, inPod) => ({ template: template({ restartPolicy: 'Never', ...inPod }), ...spec });

/** A workload named "w". @type {(kind: string, spec?: Json, inPod?: Json) => Json} */
function workload(kind, spec, inPod) {
  if (kind === 'Job') return object(kind, 'w', { spec: jobSpec(spec, inPod) }, { labels });
  const selector = kind === 'ReplicationController' ? labels : { matchLabels: labels };
  return object(kind, 'w', { spec: { selector, template: template(inPod), ...(kind === 'StatefulSet' && { serviceName: 'w' }), ...spec } });
}

const service = (spec, metadata) =>
  object('Service', 'w', { spec: { selector: labels, ports: [{ name: 'web', port: 80, targetPort: 'web' }], ...spec } }, metadata);
const budget = spec => object('PodDisruptionBudget', 'w', { spec: { selector: { matchLabels: labels }, ...spec } });
const quota = (hard, spec) => object('ResourceQuota', 'q', { spec: { hard, ...spec } });
const storageClass = more => object('StorageClass', '@-class', { provisioner: PROVISIONER, ...more });
const claimSpec = spec => ({ accessModes: ['ReadWriteOnce'], storageClassName: '@-class', resources: { requests: { storage: '1Gi' } }, ...spec });
const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claimSpec() }];

const herds = object('CustomResourceDefinition', 'herds.example.com', {
  spec: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { kind: 'Herd', plural: 'herds' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
        subresources: { scale: { specReplicasPath: '.spec.replicas', statusReplicasPath: '.status.replicas' } },
      },
    ],
  },
});

// --- steps ---

/** @type {(text: string, run: Step['run']) => Step} */
const step = (text, run) => ({ text, run });
const brief = value => JSON.stringify(value).replaceAll('"', '').slice(0, 240);

/** Several steps without a comparison between them. @type {(...steps: Step[]) => Step} */
const together = (...steps) =>
  step(steps.map(one => one.text).join(', '), async hand => {
    for (const one of steps) await one.run(hand);
  });

/** The step is not over before both sides are in this state. @type {(first: Step, until: Step['until']) => Step} */
const awaiting = (first, until) => ({ ...first, until });

const create = (...objects) =>
  together(
    ...objects.map(one =>
      step(`create ${one.kind} ${brief({ ...one.spec, template: undefined, selector: undefined, nodeSelector: undefined, containers: undefined })}`, hand =>
        ask(hand, 'POST', one.kind, '', one),
      ),
    ),
  );
const patch = (kind, name, body) => step(`patch ${kind} ${name} ${brief(body)}`, hand => ask(hand, 'MERGE', kind, name, body));
const edit = (kind, spec) => patch(kind, 'w', { spec });
const setImage = (kind, image) => ({ ...edit(kind, { template: { spec: { containers: containers(image) } } }), text: `image ${image}` });
const remove = (kind, name, propagationPolicy = 'Background') =>
  step(`delete ${kind} ${name} ${propagationPolicy}`, hand => ask(hand, 'DELETE', kind, name, { propagationPolicy }));
const hold = (kind, name) => step(`hold ${kind} ${name}`, hand => ask(hand, 'STRATEGIC', kind, name, { metadata: { finalizers: [HOLD] } }));

/** Creates an object that others own, which are given as [kind, name, further members of the reference]. */
const createOwned = (one, ...owners) =>
  step(`create ${one.kind} ${one.metadata.name} of ${brief(owners)}`, async hand => {
    const ownerReferences = [];
    for (const [kind, name, more] of owners) {
      const { metadata } = await ask({ ...hand, written: new Map() }, 'GET', kind, name);
      ownerReferences.push({ apiVersion: kinds.get(kind).apiVersion, kind, name, uid: metadata.uid, ...more });
    }
    await ask(hand, 'POST', one.kind, '', { ...one, metadata: { ...one.metadata, ownerReferences } });
  });

/** Lets go of everything that a step has held, and lets lingering pods terminate. */
const release = step('release', async hand => {
  for (const kind of hand.scene.objects.keys())
    for (const { metadata } of all(hand.scene, kind).filter(one => one.metadata.finalizers?.includes(HOLD) || one.metadata.annotations?.lingers))
      await ask({ ...hand, outcomes: [], written: new Map() }, 'STRATEGIC', kind, metadata.name, {
        metadata: { annotations: { lingers: null }, '$deleteFromPrimitiveList/finalizers': [HOLD] },
      });
});

/** Acts on the nth pod that is neither terminating nor terminated, if there is any. */
const onPod =
  (text, act) =>
  (n = 0, argument = undefined) =>
    step(`${text} pod ${n}${argument === undefined ? '' : ` ${argument}`}`, async hand => {
      const pods = podsInOrder(hand.scene).filter(one => !one.metadata.deletionTimestamp && ['Pending', 'Running'].includes(one.status.phase));
      if (pods.length > 0) await act(hand, pods[n % pods.length], pods[n % pods.length].metadata.name, argument);
    });
const report = (hand, one, status) => one.spec.nodeName && ask(hand, 'STRATEGIC', 'Pod', `${one.metadata.name}/status`, { status });
const deleteAfter = metadata => async (hand, _, name) => {
  await ask(hand, 'STRATEGIC', 'Pod', name, { metadata });
  await ask(hand, 'DELETE', 'Pod', name);
};

const pods = {
  delete: onPod('delete', (hand, _, name) => ask(hand, 'DELETE', 'Pod', name)),
  deleteHeld: onPod('hold and delete', deleteAfter({ finalizers: [HOLD] })),
  deleteSlowly: onPod('slowly delete', deleteAfter({ annotations: { lingers: 'yes' } })),
  evict: onPod('evict', (hand, _, name) => ask(hand, 'POST', 'Pod', `${name}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } })),
  relabel: onPod('unlabel', (hand, _, name) => ask(hand, 'MERGE', 'Pod', name, { metadata: { labels: null } })),
  orphan: onPod('orphan', (hand, _, name) => ask(hand, 'MERGE', 'Pod', name, { metadata: { ownerReferences: null } })),
  exit: onPod('exit', (hand, one, _, code) => report(hand, one, exited(one, code))),
  unready: onPod('unready', (hand, one) => report(hand, one, { conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: LONG_AGO }] })),
  restartInit: onPod('restart init container of', (hand, one, _, restartCount) =>
    report(hand, one, {
      conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: LONG_AGO }],
      initContainerStatuses: [{ name: 'i', image: 'init', imageID: '', ready: false, restartCount, state: { waiting: { reason: 'CrashLoopBackOff' } } }],
    }),
  ),
};

// Pods go to node "a" unless they cannot, so that both schedulers choose alike.
const SECOND_CHOICE = { key: 'second-choice', effect: 'PreferNoSchedule' };
const ownTaints = name => (name === 'a' ? [] : [SECOND_CHOICE]);
const nodeConditions = (ready, pressure) =>
  Object.entries({ Ready: ready, MemoryPressure: pressure, DiskPressure: 'False', PIDPressure: 'False' }).map(([type, status]) => ({
    type,
    status,
    lastHeartbeatTime: stamp(),
    lastTransitionTime: stamp(),
  }));

const nodes = {
  /** A node that is `bare` has no pod CIDR yet. Allocating one to every node would cost time. */
  add: (name, bare = false) =>
    step(`add node ${name}`, async hand => {
      const n = hand.cluster.networks++ % 16384;
      const spec = { taints: ownTaints(name), ...(!bare && { podCIDR: `10.${192 + (n >> 8)}.${n & 255}.0/24` }) };
      const resources = { cpu: '4', memory: '8Gi', pods: '50' };
      const status = { capacity: resources, allocatable: resources, conditions: nodeConditions('True', 'False') };
      const own = { scenario: '@', 'kubernetes.io/hostname': `@-${name}`, 'topology.kubernetes.io/zone': '@' };
      const annotations = { 'volumes.kubernetes.io/controller-managed-attach-detach': 'true' };
      await ask(
        hand,
        'POST',
        'Lease',
        '',
        object('Lease', `@-${name}`, { spec: { leaseDurationSeconds: 40, renewTime: '2020-01-01T00:00:00.000000Z' } }, { namespace: 'kube-node-lease' }),
      );
      await ask(hand, 'POST', 'CSINode', '', object('CSINode', `@-${name}`, { spec: { drivers: [{ name: PROVISIONER, nodeID: name }] } }));
      await ask(hand, 'POST', 'Node', '', object('Node', `@-${name}`, { spec, status }, { labels: own, annotations }));
    }),
  delete: name => remove('Node', `@-${name}`),
  cordon: (name, unschedulable = true) => patch('Node', `@-${name}`, { spec: { unschedulable } }),
  /** Without an effect, the taint is removed. */
  taint: (name, effect, key = 'test') =>
    step(`taint node ${name} ${effect ?? 'no more'}`, hand => {
      const others =
        hand.scene.objects
          .get('Node')
          .get(`${hand.scene.id}-${name}`)
          ?.spec.taints?.filter(taint => taint.key !== key) ?? [];
      return ask(hand, 'MERGE', 'Node', `@-${name}`, { spec: { taints: [...others, ...(effect ? [{ key, effect }] : [])] } });
    }),
  report: (name, ready, pressure = 'False') =>
    step(`node ${name} reports Ready ${ready}, MemoryPressure ${pressure}`, hand =>
      ask(hand, 'MERGE', 'Node', `@-${name}/status`, { status: { conditions: nodeConditions(ready, pressure) } }),
    ),
  silence: name =>
    awaiting(
      step(`silence node ${name}`, async ({ scene }) => scene.silent.add(`${scene.id}-${name}`)),
      scene =>
        scene.objects
          .get('Node')
          .get(`${scene.id}-${name}`)
          .spec.taints?.some(({ effect }) => effect === 'NoExecute'),
    ),
};

const begin = awaiting(
  together(create(object('Namespace', '@')), nodes.add('a'), nodes.add('b')),
  scene => all(scene, 'ServiceAccount').length > 0 && all(scene, 'Node').flatMap(node => node.spec.taints ?? []).length === 1,
);

const forgetEvents = step('forget events', async ({ scene }) => Object.assign(scene, { events: new Map(), ending: true }));
const deleteNamespace = awaiting(together(forgetEvents, release, remove('Namespace', '@')), scene => all(scene, 'Namespace').length === 0);

// Deleting a namespace costs Kubernetes more than a whole generated scenario, so those only delete what could keep a controller busy.
const BUSY_KINDS = ['Deployment', 'ReplicaSet', 'ReplicationController', 'StatefulSet', 'DaemonSet', 'Job', 'Pod', 'PodDisruptionBudget', 'Service'];
const clear = step('delete everything', async hand => {
  for (const kind of BUSY_KINDS)
    for (const { metadata } of all(hand.scene, kind)) await ask({ ...hand, outcomes: [] }, 'DELETE', kind, metadata.name, { propagationPolicy: 'Background' });
});
const deleteContent = awaiting(together(forgetEvents, clear, release), scene => BUSY_KINDS.every(kind => all(scene, kind).length === 0));

module.exports = {
  ...{ object, labels, containers, pod, jobSpec, workload, service, budget, quota, storageClass, claimSpec, volumeClaimTemplates, herds },
  ...{ together, awaiting, create, createOwned, patch, edit, setImage, remove, hold, release, pods, nodes, begin, deleteNamespace, deleteContent },
};
