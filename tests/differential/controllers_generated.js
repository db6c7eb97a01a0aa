// Makes a scenario from a seed: one workload, perhaps with a Service and a budget, and four things that happen to it.
// It leaves out what has no single right outcome, such as which node gets the last pod that a quota allows.
const s = require('./controllers_steps.js');
const { create, edit, patch, pods, nodes, remove, together } = s;

const CHANGES = 4;

/** @type {(seed: number) => <T>(...choices: T[]) => T} */
function chooser(seed) {
  let count = 0;
  return (...choices) => choices[require('crypto').createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32BE() % choices.length];
}

const ignoreDisruptions = { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] };
const onExit = (action, code) => ({ action, onExitCodes: { operator: 'In', values: [code] } });
const rolling = (maxSurge, maxUnavailable) => ({ type: 'RollingUpdate', rollingUpdate: { maxSurge, maxUnavailable } });

// For each kind: its spec, its pods' spec, whether a quota leaves no choice among its pods, whether they must not fail together, and its own changes.
const workloads = {
  Deployment: pick => ({
    spec: {
      replicas: pick(1, 2, 3, 4),
      revisionHistoryLimit: pick(0, 1, 10),
      strategy: pick({}, { type: 'Recreate' }, rolling(1, 0), rolling(0, 1), rolling('50%', '50%')),
    },
    limited: true,
    changes: [() => edit('Deployment', { paused: pick(true, true, false) })],
  }),
  ReplicaSet: pick => ({ spec: { replicas: pick(1, 2, 3) }, limited: true }),
  ReplicationController: pick => ({ spec: { replicas: pick(1, 2, 3) }, limited: true }),
  StatefulSet: pick => {
    const retention = () => ({ persistentVolumeClaimRetentionPolicy: { whenDeleted: pick('Retain', 'Delete'), whenScaled: pick('Retain', 'Delete') } });
    const podManagementPolicy = pick('OrderedReady', 'Parallel');
    const maxUnavailable = podManagementPolicy === 'Parallel' ? pick(undefined, undefined, 2, '50%') : pick(undefined, undefined, 2);
    const claims = pick(true, false);
    // Without the hold, it is a race on both sides whether the controller sees the terminating claim, and warns.
    const disk = ['PersistentVolumeClaim', 'data-w-0'];
    const newDisk = () => [together(s.hold(...disk), remove(...disk), remove('Pod', 'w-0')), s.release];
    return {
      spec: {
        replicas: pick(1, 2, 3),
        podManagementPolicy,
        revisionHistoryLimit: pick(0, 10),
        updateStrategy: pick(
          { rollingUpdate: { maxUnavailable } },
          { rollingUpdate: { maxUnavailable } },
          { type: 'OnDelete' },
          { type: 'RollingUpdate', rollingUpdate: { maxUnavailable, partition: 1 } },
        ),
        ...(claims && { volumeClaimTemplates: s.volumeClaimTemplates, ...retention() }),
      },
      limited: podManagementPolicy === 'OrderedReady',
      changes: [() => edit('StatefulSet', { ordinals: { start: pick(0, 1) } }), ...(claims ? [() => edit('StatefulSet', retention()), newDisk, newDisk] : [])],
    };
  },
  DaemonSet: pick => ({
    spec: { revisionHistoryLimit: pick(0, 1, 10), updateStrategy: pick({}, { type: 'OnDelete' }, rolling(2, 0), rolling(0, 2)) },
    changes: [() => patch('Node', '@-b', { metadata: { labels: { scenario: pick(null, '@') } } })],
  }),
  Job: pick => {
    const indexed = pick(true, false);
    const restartPolicy = pick('Never', 'Never', 'OnFailure');
    const perIndex = indexed && restartPolicy === 'Never' && pick(true, false);
    const tolerant = !perIndex && pick(true, false); // whether pods that fail together are replaced before the limit is reached is a race
    const rules = [ignoreDisruptions, onExit(perIndex ? 'FailIndex' : 'FailJob', 42)];
    const exit = () => pods.exit(pick(0, 1), pick(0, 0, 1, 42));
    return {
      spec: {
        parallelism: pick(1, 2, 3),
        completions: indexed ? 3 : pick(undefined, 2, 4),
        ...(indexed && { completionMode: 'Indexed', successPolicy: pick(undefined, undefined, { rules: [{ succeededCount: 1 }] }) }),
        ...(perIndex ? { backoffLimitPerIndex: pick(0, 1), maxFailedIndexes: pick(undefined, 1) } : { backoffLimit: tolerant ? 20 : pick(0, 1, 2) }),
        ...pick({}, { podReplacementPolicy: 'Failed' }, restartPolicy === 'Never' ? { podFailurePolicy: { rules } } : {}),
      },
      fragile: !tolerant,
      inPod: { restartPolicy, initContainers: [{ name: 'i', image: 'init' }] },
      changes: [
        exit,
        exit,
        exit,
        () => pods.restartInit(pick(0, 1), pick(1, 2)),
        () => edit('Job', { suspend: pick(true, false) }),
        () => edit('Job', { parallelism: pick(0, 1, 3) }),
      ],
    };
  },
};

/** @type {(seed: number) => import('./controllers_steps.js').Step[]} */
function generated(seed) {
  const pick = chooser(seed);
  const kind = pick(
    'Deployment',
    'Deployment',
    'Deployment',
    'ReplicaSet',
    'ReplicationController',
    'StatefulSet',
    'StatefulSet',
    'StatefulSet',
    'DaemonSet',
    'DaemonSet',
    'Job',
    'Job',
    'Job',
  );
  const { spec, inPod, limited, fragile, changes = [] } = workloads[kind](pick);
  const workload = s.workload(kind, spec, inPod);
  const scales = kind !== 'Job' && kind !== 'DaemonSet';
  const hasQuota = limited && pick(true, false, false);
  const others = [
    spec.volumeClaimTemplates && s.storageClass(),
    pick(undefined, s.service(), s.service(pick({ clusterIP: 'None' }, { publishNotReadyAddresses: true }, { trafficDistribution: 'PreferClose' }))),
    pick(undefined, undefined, s.budget(scales ? pick({ minAvailable: 1 }, { maxUnavailable: 1 }, { minAvailable: '50%' }) : { minAvailable: 1 })),
    hasQuota && s.quota({ pods: '20' }),
  ].filter(Boolean);
  const n = () => pick(0, 1, 2);
  // Which pod a DaemonSet replaces first is open, so none of its updates may stall.
  const image = () => s.setImage(kind, kind === 'DaemonSet' ? pick('one', 'two', 'three') : pick('one', 'two', 'three', 'unready'));
  const scale = () => edit(kind, { replicas: pick(0, 1, 2, 3, 5) });
  const limit = () => patch('ResourceQuota', 'q', { spec: { hard: { pods: pick('1', '2', '4', '20') } } });
  // Kubernetes creates no further member of a parallel StatefulSet once one is refused, as when its name is taken.
  const relabel = spec.podManagementPolicy === 'Parallel' ? pods.orphan : pods.relabel;
  const menu = [
    ...changes,
    ...(kind === 'Job' ? [] : kind.startsWith('Replica') ? [] : [image, image, image]),
    ...(scales ? [scale, scale, scale] : []),
    ...(hasQuota ? [limit, limit, limit] : []),
    ...[pods.delete, pods.deleteHeld, pods.deleteSlowly, pods.evict, relabel, pods.orphan].map(act => () => act(n())),
    ...(kind === 'DaemonSet' ? [] : [() => pods.unready(n())]),
    () => pods.exit(n(), pick(0, 1)),
    () => s.release,
    () => nodes.taint(pick('a', 'a', 'b'), fragile ? 'NoSchedule' : pick('NoExecute', 'NoExecute', 'NoSchedule', undefined)),
    () => pick(nodes.cordon('a'), nodes.cordon('a', false), nodes.delete(fragile ? 'b' : 'a')),
  ];
  const last = pick(
    [],
    [remove(kind, 'w', pick('Background', 'Foreground'))],
    [together(s.hold(kind, 'w'), remove(kind, 'w'))],
    [remove(kind, 'w', 'Orphan'), create(workload)],
  );
  return [...(others.length > 0 ? [create(...others)] : []), create(workload), ...Array.from({ length: CHANGES }, () => pick(...menu)()).flat(), ...last];
}

/** Every pair of an obstacle and a change of another object that removes it, by name. */
function wakings() {
  const tier = name => ({ labels: { tier: name } });
  const term = name => ({ topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { tier: name } } });
  const requires = (sort, one) => ({ affinity: { [sort]: { requiredDuringSchedulingIgnoredDuringExecution: [one] } } });
  const relabel = patch('Pod', 'other', { metadata: tier('db') });
  const obstacles = {
    affinity: [requires('podAffinity', term('db')), relabel],
    'anti-affinity': [requires('podAntiAffinity', term('web')), relabel, remove('Pod', 'other')],
    spread: [{ topologySpreadConstraints: [{ maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule', ...term('web') }] }, relabel, nodes.delete('b')],
    claim: [{ resourceClaims: [{ name: 'a', resourceClaimName: 'c' }] }, create(s.object('ResourceClaim', 'c', { spec: {} }))],
  };
  const before = together(nodes.cordon('b'), create(s.pod('other', { nodeName: '@-a' }, tier('web'))));
  const isPlaced = scene => Boolean(scene.objects.get('Pod').get('p').spec.nodeName);
  return Object.entries(obstacles).flatMap(([name, [spec, ...changes]]) =>
    changes.map((change, i) => [`waking: ${name} ${i}`, [before, create(s.pod('p', spec, tier('web'))), s.awaiting(change, isPlaced)]]),
  );
}

/** Every update that brings an object into a quota, with a quota that is full and one that is not. */
function quotaMoves() {
  const claim = s.object('PersistentVolumeClaim', 'c', { spec: s.claimSpec({ resources: { requests: { storage: '1.1Gi' } } }) });
  const change = (name, body) => patch('PersistentVolumeClaim', name, body);
  const bound = s.awaiting(create(s.storageClass(), claim), scene => scene.objects.get('PersistentVolumeClaim').get('c')?.status.phase === 'Bound');
  const gold = { scopeSelector: { matchExpressions: [{ scopeName: 'VolumeAttributesClass', operator: 'In', values: ['gold'] }] } };
  const moves = {
    deadline: [create(s.pod('p')), n => s.quota({ pods: `${n}` }, { scopes: ['Terminating'] }), patch('Pod', 'p', { spec: { activeDeadlineSeconds: 9999 } })],
    class: [bound, n => s.quota({ persistentvolumeclaims: `${n}` }, gold), change('c', { spec: { volumeAttributesClassName: 'gold' } })],
    allocation: [bound, n => s.quota({ 'requests.storage': `${2 + n}G` }), change('c/status', { status: { allocatedResources: { storage: '3G' } } })],
  };
  return Object.entries(moves).flatMap(([name, [first, quota, move]]) => [0, 1].map(n => [`quota move: ${name} ${n}`, [first, create(quota(n)), move]]));
}

module.exports = { chooser, generated, wakings, quotaMoves };
