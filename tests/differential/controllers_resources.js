// More written scenarios of controllers_compare.js: the rules for owners, quotas, volumes and nodes that only unusual objects meet.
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

const resourceScenarios = {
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
