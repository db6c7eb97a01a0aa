// More written scenarios of controllers_compare.js: the rules for devices, and those for other kinds that only unusual objects meet.
const { setTimeout: pause } = require('timers/promises');
const { PROVISIONER } = require('./controllers_cluster.js');
const s = require('./controllers_steps.js');
const { all } = require('./controllers_view.js');
const { awaiting, create, createOwned, hold, object, patch, pod, remove, together } = s;

const on = node => ({ nodeSelector: { 'kubernetes.io/hostname': `@-${node}` } });
const claim = (name, spec, metadata) => object('PersistentVolumeClaim', name, { spec: s.claimSpec(spec) }, metadata);
const mounts = claimName => ({ volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] });
const volume = (name, storage, spec, metadata) => {
  const csi = { driver: PROVISIONER, volumeHandle: `@-${name}` };
  const usual = { accessModes: ['ReadWriteOnce'], capacity: { storage }, storageClassName: '@-class', csi };
  return object('PersistentVolume', `@-${name}`, { spec: { ...usual, ...spec } }, metadata);
};
const named = { volumeName: '@-v' };
/** The node starts no more pods. The scenario ends long before the node counts as silent. */
const mute = node => ({ text: `mute node ${node}`, run: async ({ scene }) => scene.silent.add(`${scene.id}-${node}`) });
const ephemeral = { volumes: [{ name: 'v', ephemeral: { volumeClaimTemplate: { spec: s.claimSpec() } } }] };

const scalesNothing = { spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'none' }, maxReplicas: 1 } };

const parallel = (rollingUpdate, replicas = 4) =>
  s.workload('StatefulSet', {
    replicas,
    podManagementPolicy: 'Parallel',
    updateStrategy: { type: 'RollingUpdate', rollingUpdate },
  });
const budgetNamed = name => ({ ...s.budget({ minAvailable: 0 }), metadata: { name } });

const ofDriver = { provisioner: '@-driver', volumeBindingMode: 'WaitForFirstConsumer' };
const driver = spec => object('CSIDriver', '@-driver', { spec });
const room = (node, capacity) =>
  object('CSIStorageCapacity', node, { storageClassName: '@-class', capacity, nodeTopology: { matchLabels: on(node).nodeSelector } });
const anywhere = { tolerations: [{ key: 'second-choice', operator: 'Exists' }] };
const nodeAffinity = node => ({
  required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [`@-${node}`] }] }] },
});
/** Without a provisioner the pod stays in its binding, where it has neither a node nor a condition. */
const provisionOnceSelected = {
  text: 'provision',
  run: async ({ cluster, scene }) => {
    const isSelected = () => all(scene, 'PersistentVolumeClaim')[0]?.metadata.annotations?.['volume.kubernetes.io/storage-provisioner'];
    for (let i = 0; i < 600 && !isSelected(); i++) await pause(100);
    await cluster.provision(scene, all(scene, 'PersistentVolumeClaim')[0]);
  },
};

const DRIVER = '@-gpus.example.com';
const opaque = { driver: DRIVER, parameters: { a: 1 } };
const gpus = (...devices) => [
  object('DeviceClass', '@-gpu', { spec: { selectors: [{ cel: { expression: `device.driver == '${DRIVER}'` } }], config: [{ opaque }] } }),
  object('ResourceSlice', '@-gpus', { spec: { driver: DRIVER, nodeName: '@-a', pool: { name: 'p', resourceSliceCount: 1 }, devices } }),
];
const shared = (name, value) => ({ name, allowMultipleAllocations: true, capacity: { rate: { value } } });
const rate = amount => ({ capacity: { requests: { rate: amount } } });
const gpuUser = (name, exactly) => [
  object('ResourceClaim', name, {
    spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: '@-gpu', ...exactly } }], config: [{ requests: ['r'], opaque }] } },
  }),
  pod(name, { resourceClaims: [{ name: 'gpu', resourceClaimName: name }] }),
];
const rule = (effect, device) => object('DeviceTaintRule', '@-rule', { spec: { deviceSelector: { driver: DRIVER, device }, taint: { key: 'k', effect } } });
const tolerant = more => ({ tolerations: [{ key: 'k', operator: 'Exists', effect: 'NoExecute', ...more }] });
const ruleSays = reason => scene => all(scene, 'DeviceTaintRule')[0]?.status?.conditions?.[0].reason === reason;

const resourceScenarios = {
  'devices: a rule from its trial to its evictions': [
    create(...gpus({ name: 'd' }, { name: 'e' }, { name: 'f' })),
    create(...gpuUser('p')),
    create(...gpuUser('q', tolerant())),
    awaiting(create(rule('None')), ruleSays('NoEffect')),
    awaiting(patch('DeviceTaintRule', '@-rule', { spec: { taint: { effect: 'NoSchedule' } } }), ruleSays('OtherEffect')),
    create(...gpuUser('r')),
    awaiting(patch('DeviceTaintRule', '@-rule', { spec: { taint: { effect: 'NoExecute' } } }), ruleSays('Completed')),
    remove('DeviceTaintRule', '@-rule'),
  ],
  'devices: a rule that is tolerated for a while': [
    create(...gpus({ name: 'd' }, { name: 'e' })),
    create(...gpuUser('p', tolerant({ tolerationSeconds: 3600 }))),
    create(...gpuUser('q')),
    awaiting(create(rule('NoExecute', 'd')), ruleSays('PodsPendingEviction')),
    remove('DeviceTaintRule', '@-rule'), // Kubernetes does not update the condition when someone else deletes the pod
  ],
  'devices: all, of which one is full': [
    create(...gpus(shared('d', '8'), shared('e', '8'), shared('f', '1'))),
    create(...gpuUser('p', rate('6'))),
    create(...gpuUser('q', { allocationMode: 'All', ...rate('4') })),
    remove('Pod', 'p'),
  ],

  'statefulset: parallel, repaired by a new template': [create(parallel({}, 3)), s.pods.unready(0), s.setImage('StatefulSet', 'two')],
  'statefulset: parallel, with a broken template': [
    create(parallel({ maxUnavailable: 2 })),
    s.pods.unready(0),
    s.setImage('StatefulSet', 'unready'),
    s.setImage('StatefulSet', 'two'),
  ],
  'statefulset: parallel, broken below its partition': [create(parallel({ partition: 2 })), s.pods.unready(0), s.setImage('StatefulSet', 'two')],
  'statefulset: a member loses its labels': [
    create(parallel({}, 1)),
    patch('Pod', 'w-0', { metadata: { labels: { 'apps.kubernetes.io/pod-index': null } } }),
    patch('Pod', 'w-0', { metadata: { labels: { 'statefulset.kubernetes.io/pod-name': null } } }),
  ],
  'disruption: two budgets for one pod': [
    create(budgetNamed('x'), budgetNamed('y')),
    together(create(pod('p')), { text: 'wait', run: () => pause(3000) }),
    s.pods.evict(),
  ],

  'volume: unused, used and unused again': [
    create(volume('v', '1Gi'), claim('c', named)),
    create(pod('p', mounts('c'))),
    s.pods.exit(0, 0),
    create(pod('q', { ...on('none'), ...mounts('c') })),
    remove('Pod', 'q'),
  ],
  'volume: the node with the larger one': [
    create(s.storageClass(ofDriver), volume('small', '1Gi', { nodeAffinity: nodeAffinity('a') }), volume('large', '9Gi', { nodeAffinity: nodeAffinity('b') })),
    create(claim('c'), pod('p', { ...anywhere, ...mounts('c') })),
  ],
  'volume: the node with more capacity': [
    create(s.storageClass(ofDriver), driver({ storageCapacity: true }), room('a', '2Gi'), room('b', '20Gi')),
    together(create(claim('c'), pod('p', { ...anywhere, ...mounts('c') })), provisionOnceSelected),
  ],
  'volume: a driver that must be on the node': [
    create(driver({ attachRequired: false, preventPodSchedulingIfMissing: true }), volume('v', '1Gi', { csi: { driver: '@-driver', volumeHandle: 'h' } })),
    create(claim('c', named)),
    create(pod('p', mounts('c'))),
    patch('CSINode', '@-b', {
      spec: {
        drivers: [
          { name: PROVISIONER, nodeID: 'b' },
          { name: '@-driver', nodeID: 'b' },
        ],
      },
    }),
  ],

  'garbage: an owner in another version': [
    together(
      create(object('HorizontalPodAutoscaler', 'w', scalesNothing)),
      createOwned(object('ConfigMap', 'a'), ['HorizontalPodAutoscaler', 'w', { apiVersion: 'autoscaling/v1' }]),
    ),
    remove('HorizontalPodAutoscaler', 'w'),
  ],
  'quota: limits that nothing counts': [create(s.quota({ pods: '5', 'count/absent.example.com': '1', 'limits.example.com/gpu': '1' }))],
  'quota: terminating': [create(s.quota({ pods: '5' }), pod('p')), together(hold('ResourceQuota', 'q'), remove('ResourceQuota', 'q')), remove('Pod', 'p')],

  'volume: the fewest access modes': [
    create(
      s.storageClass({ provisioner: 'absent.example.com' }),
      volume('shared', '1Gi', { accessModes: ['ReadWriteOnce', 'ReadWriteMany'] }),
      volume('single', '5Gi'),
    ),
    create(claim('c')),
  ],
  'volume: an unfinished expansion': [
    create(volume('v', '2Gi', {}, { annotations: { 'volume.alpha.kubernetes.io/pre-resize-capacity': '1Gi' } })),
    create(claim('c', { ...named, resources: { requests: { storage: '2Gi' } } })),
  ],
  'volume: named and terminating': [
    create(volume('v', '1Gi')),
    together(hold('PersistentVolume', '@-v'), remove('PersistentVolume', '@-v')),
    create(claim('c', named)),
  ],
  'volume: a pod owns the claim of another': [
    create(volume('v', '1Gi'), pod('driver', on('a'))),
    createOwned(claim('c', named), ['Pod', 'driver', { controller: true }]),
    create(pod('executor', { ...on('b'), ...mounts('c') })),
    remove('Pod', 'executor'),
    remove('PersistentVolumeClaim', 'c'),
  ],
  'volume: a terminating claim loses its reference': [
    create(volume('v', '1Gi')),
    create(claim('c', named)),
    create(pod('p', mounts('c'))),
    remove('PersistentVolumeClaim', 'c'),
    awaiting(patch('PersistentVolume', '@-v', { spec: { claimRef: null } }), scene => all(scene, 'PersistentVolume')[0].status.phase === 'Bound'),
  ],
  'volume: the name of an ephemeral claim is taken': [
    create(s.storageClass(), claim('p-v', { storageClassName: '' })),
    create(pod('p', ephemeral)),
    remove('PersistentVolumeClaim', 'p-v'),
  ],
  'volume: a pod is deleted before it starts': [
    create(volume('v', '1Gi')),
    create(claim('c', named)),
    together(mute('a'), create(pod('p', { ...on('a'), ...mounts('c') }))),
    remove('Pod', 'p'),
    { text: 'stop the pod', run: ({ cluster, scene }) => cluster.stopPod(scene, all(scene, 'Pod')[0]) },
  ],

  'node: deprecated labels': [
    patch('Node', '@-a', { metadata: { labels: { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'arm64', 'beta.kubernetes.io/arch': 'amd64' } } }),
  ],
};

module.exports = { resourceScenarios };
