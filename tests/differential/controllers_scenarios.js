// The written scenarios of controllers_compare.js, by name: at least one for each controller that both sides have, and for the
// scheduler. Each starts with a namespace and the nodes "a" and "b", and ends with the deletion of the namespace.
const { PROVISIONER } = require('./controllers_cluster.js');
const s = require('./controllers_steps.js');
const { all } = require('./controllers_view.js');
const { awaiting, containers, create, createOwned, edit, hold, nodes, object, patch, pod, pods, release, remove, setImage, together, workload } = s;

const none = kind => scene => all(scene, kind).length === 0;
const hasCondition = (kind, reason) => scene => all(scene, kind).some(one => one.status.conditions?.some(condition => condition.reason === reason));
const runs = image => ({ containers: containers(image) });
const requests = cpu => ({ containers: containers('one', { resources: { requests: { cpu } } }) });
const onA = { nodeSelector: { 'kubernetes.io/hostname': '@-a' } };
const map = (name, metadata) => object('ConfigMap', name, {}, metadata);
const blocks = { blockOwnerDeletion: true };
const claim = (name, spec) => object('PersistentVolumeClaim', name, { spec: s.claimSpec(spec) });
const mounts = claimName => ({ volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }] });
const volume = (name, storage, spec) =>
  object('PersistentVolume', `@-${name}`, {
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage },
      storageClassName: '@-class',
      csi: { driver: PROVISIONER, volumeHandle: `@-${name}` },
      ...spec,
    },
  });
const gold = { volumeAttributesClassName: '@-gold' };
const manualClass = more => s.storageClass({ provisioner: 'absent.example.com', ...more });
const indexed = (n, spec) => ({ completionMode: 'Indexed', completions: n, parallelism: n, ...spec });
const ignoresDisruptions = {
  backoffLimit: 0,
  podFailurePolicy: { rules: [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }] },
};
const cronJob = (spec, inPod) =>
  object('CronJob', 'w', {
    spec: { schedule: '0 0 1 1 *', jobTemplate: { metadata: { labels: s.labels }, spec: s.jobSpec({ backoffLimit: 0 }, inPod) }, ...spec },
  });
// The last New Year is then due, and with another schedule the minute after it.
const lastRanLongAgo = patch('CronJob', 'w/status', { status: { lastScheduleTime: `${new Date().getUTCFullYear() - 2}-06-01T00:00:00Z` } });
const anotherRun = [edit('CronJob', { schedule: '1 0 1 1 *', suspend: true }), edit('CronJob', { suspend: false })];
const autoscaler = (name, minReplicas, maxReplicas) =>
  object('HorizontalPodAutoscaler', 'w', { spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name }, minReplicas, maxReplicas } });
const hasReplicas = n => scene => all(scene, 'Deployment')[0].spec.replicas === n && hasCondition('HorizontalPodAutoscaler', 'FailedGetResourceMetric')(scene);
const request = signerName => object('CertificateSigningRequest', '@-r', { spec: { request: process.env.CSR, signerName, usages: ['client auth'] } });
const decide = type => patch('CertificateSigningRequest', '@-r/approval', { status: { conditions: [{ type, status: 'True', reason: 'Test' }] } });
const role = (name, resource) =>
  object('ClusterRole', `@-${name}`, { rules: [{ apiGroups: [''], resources: [resource], verbs: ['get'] }] }, { labels: { part: '@' } });
const bootstrapToken = (id, more) =>
  object(
    'Secret',
    `bootstrap-token-${id}`,
    { type: 'bootstrap.kubernetes.io/token', stringData: { 'token-id': id, 'token-secret': '0123456789abcdef', ...more } },
    { namespace: 'kube-system', labels: { scenario: '@' } },
  );
const apart = {
  podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector: { matchLabels: s.labels }, topologyKey: 'kubernetes.io/hostname' }] },
};
const manualEndpoints = subsets => object('Endpoints', 'w', { subsets }, { labels: { own: 'label' }, annotations: { own: 'annotation' } });
const ports = [{ name: 'web', port: 8080 }];

/** @type {Record<string, import('./controllers_steps.js').Step[]>} The slow ones come first. */
const scenarios = {
  'node: silent, then out of service': [
    create(workload('StatefulSet', { replicas: 1 }), s.service()),
    nodes.silence('a'),
    remove('Pod', 'w-0'),
    awaiting(nodes.taint('a', 'NoExecute', 'node.kubernetes.io/out-of-service'), scene => all(scene, 'Pod')[0]?.spec.nodeName?.endsWith('-b')),
  ],
  'node: conditions': [create(pod('p')), nodes.report('b', 'True', 'True'), nodes.cordon('b'), nodes.cordon('b', false), nodes.report('b', 'True')],
  'node: gets a pod CIDR': [nodes.add('c', true)],
  'node: not ready': [
    create(pod('p')),
    awaiting(nodes.report('a', 'False'), scene => all(scene, 'Node').some(node => node.spec.taints?.some(({ effect }) => effect === 'NoExecute'))),
    nodes.report('a', 'True'),
  ],
  'node: deleted under a Job': [create(workload('Job', ignoresDisruptions), pod('p', {}, { labels: {} })), hold('Pod', 'p'), nodes.delete('a')],
  'taint: tolerations': [
    create(
      pod('forever', { tolerations: [{ key: 'test', operator: 'Exists' }] }),
      pod('briefly', { tolerations: [{ key: 'test', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 2 }] }),
      pod('never'),
    ),
    hold('Pod', 'never'),
    awaiting(nodes.taint('a', 'NoExecute'), scene => all(scene, 'Pod').length === 2),
  ],

  'replicaset: quota': [create(s.quota({ pods: '2' })), create(workload('ReplicaSet', { replicas: 3 })), edit('ReplicaSet', { replicas: 2 })],
  'replicaset: adoption': [create(pod('p'), pod('over', runs('fails'))), create(workload('ReplicaSet', { replicas: 2 })), pods.relabel(0)],
  'replicaset: deletion cost': [
    create(pod('cheap', {}, { annotations: { 'controller.kubernetes.io/pod-deletion-cost': '-1' } }), pod('dear')),
    create(workload('ReplicaSet', { replicas: 1 })),
  ],
  'replicaset: minReadySeconds': [
    awaiting(
      create(workload('ReplicaSet', { replicas: 1, minReadySeconds: 3 }, runs('fresh'))),
      scene => all(scene, 'ReplicaSet')[0].status.availableReplicas === 1,
    ),
  ],
  'replicationcontroller: quota': [create(s.quota({ pods: '1' })), create(workload('ReplicationController', { replicas: 2 })), remove('ResourceQuota', 'q')],

  'deployment: rollback': [
    create(workload('Deployment', { replicas: 2 })),
    setImage('Deployment', 'two'),
    patch('Deployment', 'w', { metadata: { annotations: { 'kubernetes.io/change-cause': 'x' } } }),
    setImage('Deployment', 'one'),
  ],
  'deployment: proportional scaling': [
    create(workload('Deployment', { replicas: 10, strategy: { rollingUpdate: { maxSurge: 3, maxUnavailable: 2 } } })),
    setImage('Deployment', 'unready'),
    edit('Deployment', { replicas: 15 }),
    edit('Deployment', { replicas: 4 }),
  ],
  'deployment: deadline': [
    awaiting(create(workload('Deployment', { progressDeadlineSeconds: 4 }, runs('unready'))), hasCondition('Deployment', 'ProgressDeadlineExceeded')),
    setImage('Deployment', 'one'),
  ],
  'deployment: pods are refused': [create(s.quota({ pods: '1' })), create(workload('Deployment', { replicas: 2 })), edit('Deployment', { replicas: 1 })],
  'deployment: its set is refused': [create(s.quota({ 'count/replicasets.apps': '0' })), create(workload('Deployment')), remove('ResourceQuota', 'q')],
  'deployment: terminating replicas': [create(workload('Deployment', { replicas: 2 })), pods.deleteSlowly(), setImage('Deployment', 'two'), release],
  'deployment: paused from the start': [create(workload('Deployment', { paused: true })), edit('Deployment', { paused: false })],
  'deployment: recreate waits': [
    create(workload('Deployment', { strategy: { type: 'Recreate' } })),
    pods.deleteSlowly(),
    setImage('Deployment', 'two'),
    release,
  ],

  'statefulset: a new disk': [
    create(s.storageClass(), workload('StatefulSet', { volumeClaimTemplates: s.volumeClaimTemplates })),
    together(hold('PersistentVolumeClaim', 'data-w-0'), remove('PersistentVolumeClaim', 'data-w-0')),
    remove('Pod', 'w-0'), // without the finalizer, a race decides whether the set sees the terminating claim
    release,
  ],
  'statefulset: claims with other owners': [
    create(s.storageClass(), map('other')),
    createOwned(claim('data-w-0'), ['ConfigMap', 'other']),
    createOwned(claim('data-w-1'), ['ConfigMap', 'other', { controller: true }]),
    create(workload('StatefulSet', { replicas: 3, volumeClaimTemplates: s.volumeClaimTemplates })),
    edit('StatefulSet', { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Delete' } }),
    edit('StatefulSet', { replicas: 1 }),
    remove('StatefulSet', 'w'),
  ],
  'statefulset: identity': [
    create(workload('StatefulSet')),
    patch('Pod', 'w-0', { metadata: { labels: { 'statefulset.kubernetes.io/pod-name': null } } }),
    pods.exit(0, 1),
    pods.exit(0, 0),
  ],
  'statefulset: a stuck update without rollingUpdate': [
    create(workload('StatefulSet', { replicas: 3, updateStrategy: { type: 'RollingUpdate' } })),
    setImage('StatefulSet', 'unready'),
    pods.deleteSlowly(0),
    release,
  ],
  'statefulset: updates on deletion': [
    create(workload('StatefulSet', { revisionHistoryLimit: 0, updateStrategy: { type: 'OnDelete' } })),
    setImage('StatefulSet', 'two'),
    pods.delete(),
  ],
  'daemonset: nodes come and go': [
    create(workload('DaemonSet')),
    nodes.add('c'),
    nodes.taint('c', 'NoSchedule'),
    nodes.taint('c', 'NoExecute'),
    together(hold('Node', '@-b'), nodes.delete('b')),
  ],
  'daemonset: pods terminate': [
    create(
      workload(
        'DaemonSet',
        {},
        { hostNetwork: true, tolerations: [{ key: 'node.kubernetes.io/not-ready', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 9 }] },
      ),
    ),
    pods.exit(0, 1),
    pods.exit(1, 0),
  ],

  'job: runs to completion': [create(workload('Job', { completions: 3, parallelism: 2 }, runs('succeeds')))],
  'job: fails': [create(workload('Job', { backoffLimit: 1 }, runs('fails')))],
  'job: deadline': [awaiting(create(workload('Job', { activeDeadlineSeconds: 4 })), hasCondition('Job', 'DeadlineExceeded'))],
  'job: time to live': [create(workload('Job', { ttlSecondsAfterFinished: 2 })), awaiting(pods.exit(0, 0), none('Job'))],
  'job: disruptions': [create(workload('Job', ignoresDisruptions)), pods.evict(), nodes.taint('a', 'NoExecute'), pods.exit(0, 1)],
  'job: an unscheduled pod is deleted': [create(workload('Job', { podReplacementPolicy: 'Failed' }, { nodeSelector: { no: 'node' } })), pods.delete()],
  'job: init containers restart': [
    create(workload('Job', { backoffLimit: 2 }, { restartPolicy: 'OnFailure', initContainers: [{ name: 'i', image: 'init' }] })),
    pods.restartInit(0, 1),
    pods.restartInit(0, 2),
  ],
  'job: manual selector': [create(workload('Job', { manualSelector: true, selector: { matchLabels: s.labels } })), remove('Job', 'w')],
  'job: an adopted pod counts': [
    create(pod('p', { restartPolicy: 'Never' })),
    create(workload('Job', { manualSelector: true, selector: { matchLabels: s.labels } })),
    pods.exit(0, 0),
  ],
  'job: a pod loses its labels': [create(workload('Job')), pods.relabel()],
  'job: fewer indexes': [create(workload('Job', indexed(4))), pods.exit(3, 0), edit('Job', { completions: 2, parallelism: 2 })],
  'job: suspended': [create(workload('Job', { suspend: true })), edit('Job', { suspend: false }), edit('Job', { suspend: true })],
  'job: failures of an index': [
    create(workload('Job', indexed(2, { ...ignoresDisruptions, backoffLimit: undefined, backoffLimitPerIndex: 1 }))),
    pods.evict(),
    pods.exit(0, 1),
    pods.exit(0, 1),
    pods.exit(0, 0),
  ],
  'job: managed elsewhere': [create(workload('Job', { managedBy: 'example.com/other' }))],
  'cronjob: history': [create(cronJob({ successfulJobsHistoryLimit: 1 })), lastRanLongAgo, pods.exit(0, 0), ...anotherRun, pods.exit(0, 0)],
  'cronjob: metadata of the template': [
    create(cronJob({ jobTemplate: { metadata: { labels: s.labels, finalizers: ['example.com/never'] }, spec: s.jobSpec() } })),
    lastRanLongAgo,
  ],
  'cronjob: forbid': [create(cronJob({ concurrencyPolicy: 'Forbid' })), lastRanLongAgo, ...anotherRun, pods.exit(0, 1)],
  'cronjob: replace': [create(cronJob({ concurrencyPolicy: 'Replace', timeZone: 'Asia/Kolkata' })), lastRanLongAgo, ...anotherRun],
  // The finalizer keeps the CronJob until its controller has seen the Job go. Otherwise that races with the garbage collector.
  'cronjob: suspended': [
    create(cronJob({ suspend: true })),
    lastRanLongAgo,
    edit('CronJob', { suspend: false }),
    patch('CronJob', 'w', { metadata: { finalizers: ['example.com/hold'] } }),
    remove('CronJob', 'w', 'Foreground'),
    patch('CronJob', 'w', { metadata: { finalizers: null } }),
  ],
  'cronjob: foreign and deleted Jobs': [
    create(cronJob()),
    createOwned(workload('Job'), ['CronJob', 'w', { controller: true }]),
    lastRanLongAgo,
    remove('Job', ''),
  ],

  'disruption: pods without a controller': [create(s.budget({ maxUnavailable: 1 })), create(pod('p')), pods.evict()],
  'disruption: a custom resource': [
    create(object('Herd', 'h', { spec: { replicas: 2 } })),
    together(...['p', 'q'].map(name => createOwned(pod(name), ['Herd', 'h', { controller: true }]))),
    awaiting(create(s.budget({ maxUnavailable: 1 })), hasCondition('PodDisruptionBudget', 'SufficientPods')),
    pods.evict(),
    pods.evict(),
    awaiting(remove('Herd', 'h'), none('Pod')),
  ],
  'disruption: a controller without a scale': [create(workload('DaemonSet')), create(s.budget({ minAvailable: '50%' })), pods.evict()],
  'disruption: a Job has no scale': [create(workload('Job')), create(s.budget({ minAvailable: '50%' }))],
  'autoscaler: too few replicas': [create(workload('Deployment')), awaiting(create(autoscaler('w', 2, 3)), hasReplicas(2))],
  'autoscaler: too many replicas': [create(workload('Deployment', { replicas: 3 })), awaiting(create(autoscaler('w', 1, 2)), hasReplicas(2))],
  'autoscaler: no replicas': [create(workload('Deployment', { replicas: 0 }), autoscaler('w', 1, 2))],
  'autoscaler: no target': [create(autoscaler('absent', 1, 2))],

  'endpoints: pods come and go': [
    create(s.service({}, { labels: { a: 'b' } })),
    create(pod('p', { hostname: 'p', subdomain: 'w' }), pod('q')),
    pods.unready(1),
    pods.deleteSlowly(0),
    pods.delete(),
    release,
  ],
  'endpoints: ports': [
    create(
      pod('p'),
      pod('q', {
        containers: [{ name: 'c', image: 'one' }],
        initContainers: [{ name: 'i', image: 'init', restartPolicy: 'Always', ports: [{ name: 'web', containerPort: 81 }] }],
      }),
      pod('r', { containers: [{ name: 'c', image: 'one' }] }),
    ),
    create(s.service()),
    edit('Service', { ports: [{ port: 53, protocol: 'UDP', appProtocol: 'dns' }] }),
  ],
  'endpoints: headless without ports': [create(pod('p'), s.service({ clusterIP: 'None', ports: [] })), edit('Service', { selector: { app: 'other' } })],
  'endpoints: a terminating Service': [create(s.service(), pod('p')), together(hold('Service', 'w'), remove('Service', 'w')), pods.unready(), release],
  'endpoints: zones': [create(s.service({ trafficDistribution: 'PreferClose' }), pod('p')), edit('Service', { trafficDistribution: null })],
  'endpoints: the same zone and node': [
    create(s.service({ trafficDistribution: 'PreferSameNode' }), pod('p')),
    edit('Service', { trafficDistribution: 'PreferSameZone' }),
    edit('Service', { trafficDistribution: 'PreferSameNode' }),
    edit('Service', { trafficDistribution: null }),
  ],
  'endpoints: the label of their controller': [
    create(s.service(), pod('p')),
    patch('Endpoints', 'w', { metadata: { labels: null } }),
    patch('Service', 'w', { metadata: { labels: { a: 'b' } } }),
  ],
  ...require('./controllers_network.js').scenarios,
  'endpoints: mirrored': [
    create(
      manualEndpoints([{ addresses: [{ ip: '192.0.2.7', hostname: 'h' }, { ip: '2001:db8::7' }], notReadyAddresses: [{ ip: '192.0.2.8' }], ports }]),
      s.service({ selector: undefined }),
    ),
    patch('Endpoints', 'w', { subsets: [{ addresses: [{ ip: '192.0.2.7' }], ports: [{ port: 81 }] }] }),
    patch('Endpoints', 'w', { metadata: { labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' } } }),
    remove('Service', 'w'),
  ],

  'garbage: background': [
    create(map('a'), map('b')),
    createOwned(map('c'), ['ConfigMap', 'a'], ['ConfigMap', 'b']),
    createOwned(map('d'), ['ConfigMap', 'c']),
    remove('ConfigMap', 'a'),
    remove('ConfigMap', 'b'),
  ],
  'garbage: foreground': [
    create(map('a')),
    createOwned(map('b'), ['ConfigMap', 'a', blocks]),
    createOwned(map('c'), ['ConfigMap', 'b', blocks]),
    hold('ConfigMap', 'c'),
    remove('ConfigMap', 'a', 'Foreground'),
    release,
  ],
  'garbage: orphans': [create(map('a')), createOwned(map('b'), ['ConfigMap', 'a']), remove('ConfigMap', 'a', 'Orphan')],
  'garbage: a wrong uid': [create(map('a')), createOwned(map('b'), ['ConfigMap', 'a', { uid: '00000000-0000-0000-0000-000000000000' }])],
  'namespace: a finalizer remains': [
    create(map('a')),
    hold('ConfigMap', 'a'),
    awaiting(remove('Namespace', '@'), hasCondition('Namespace', 'SomeFinalizersRemain')),
  ],
  'namespace: pods go first': [create(map('a'), pod('p')), hold('Pod', 'p'), awaiting(remove('Namespace', '@'), hasCondition('Namespace', 'ContentDeleted'))],
  'namespace: its defaults come back': [
    remove('ServiceAccount', 'default'),
    remove('ConfigMap', 'kube-root-ca.crt'),
    patch('ConfigMap', 'kube-root-ca.crt', { data: { 'ca.crt': 'x', more: 'y' } }),
  ],
  'quota: usage': [
    create(
      s.quota({
        pods: '5',
        'requests.cpu': '2',
        configmaps: '5',
        services: '2',
        'services.nodeports': '2',
        'requests.storage': '5Gi',
        'count/deployments.apps': '1',
      }),
    ),
    create(pod('p', requests('500m')), map('a'), s.service(), claim('c'), workload('Deployment', { replicas: 0 })),
    pods.exit(0, 0),
    together(remove('ConfigMap', 'a'), remove('Service', 'w'), remove('PersistentVolumeClaim', 'c')),
  ],
  'quota: an extended resource': [
    create(s.quota({ 'requests.example.com/gpu': '1' })),
    ...['p', 'q'].map(name => create(pod(name, { containers: containers('one', { resources: { limits: { 'example.com/gpu': '1' } } }) }))),
  ],
  'taint eviction: no default toleration': [
    create(pod('p', { tolerations: [{ key: 'node.kubernetes.io/not-ready', value: 'x', effect: 'NoExecute' }] })),
    awaiting(nodes.report('a', 'False'), none('Pod')),
  ],
  'quota: scopes': [
    create(pod('p'), pod('q', { activeDeadlineSeconds: 9999 })),
    create(s.quota({ pods: '5' }, { scopes: ['Terminating'] })),
    patch('Pod', 'p', { spec: { activeDeadlineSeconds: 9999 } }),
  ],

  'volume: the smallest one fits': [
    create(manualClass(), volume('large', '5Gi'), volume('small', '2Gi')),
    create(claim('c')),
    remove('PersistentVolumeClaim', 'c'),
    patch('PersistentVolume', '@-small', { spec: { claimRef: null } }),
  ],
  'volume: a claim waits': [create(claim('c'), claim('d', { storageClassName: '' })), create(manualClass()), create(volume('v', '1Gi'))],
  'volume: named': [
    create(volume('v', '1Gi')),
    create(claim('large', { volumeName: '@-v', resources: { requests: { storage: '9Gi' } } })),
    create(claim('c', { volumeName: '@-v' })),
    create(claim('d', { volumeName: '@-v' })),
  ],
  'volume: protected': [
    create(volume('v', '1Gi')),
    create(claim('c', { volumeName: '@-v' })),
    create(pod('p', mounts('c'))),
    remove('PersistentVolume', '@-v'),
    remove('PersistentVolumeClaim', 'c'),
    pods.delete(),
  ],
  'volume: attributes': [
    create(object('VolumeAttributesClass', '@-gold', { driverName: PROVISIONER, parameters: { iops: '1' } }), manualClass(), volume('plain', '1Gi')),
    create(claim('c', gold), claim('named', { ...gold, volumeName: '@-plain' })),
    together(remove('PersistentVolumeClaim', 'named'), create(volume('fast', '2Gi', gold))),
    remove('VolumeAttributesClass', '@-gold'),
    remove('PersistentVolumeClaim', 'c'),
    awaiting(remove('PersistentVolume', '@-fast'), none('VolumeAttributesClass')),
  ],
  'volume: lost': [
    create(volume('v', '1Gi')),
    create(claim('c', { volumeName: '@-v' })),
    together(remove('PersistentVolume', '@-v'), patch('PersistentVolume', '@-v', { metadata: { finalizers: null } })),
  ],
  'volume: first consumer': [create(s.storageClass({ volumeBindingMode: 'WaitForFirstConsumer' }), claim('c')), create(pod('p', mounts('c')))],
  'volume: expansion': [
    create(s.storageClass({ allowVolumeExpansion: true }), claim('c')),
    patch('PersistentVolumeClaim', 'c', { spec: { resources: { requests: { storage: '2Gi' } } } }),
  ],
  'volume: ephemeral': [
    create(
      s.storageClass(),
      pod('p', { volumes: [{ name: 'v', ephemeral: { volumeClaimTemplate: { metadata: { labels: { a: 'b' } }, spec: s.claimSpec() } } }] }),
    ),
    pods.delete(),
  ],

  'token: of a ServiceAccount': [
    create(object('ServiceAccount', 'robot')),
    create(object('Secret', 't', { type: 'kubernetes.io/service-account-token' }, { annotations: { 'kubernetes.io/service-account.name': 'robot' } })),
    remove('ServiceAccount', 'robot'),
  ],
  'token: for bootstrapping': [
    create(object('ConfigMap', 'cluster-info', { data: { kubeconfig: 'x' } }, { namespace: 'kube-public', labels: { scenario: '@' } })),
    create(bootstrapToken('signer', { 'usage-bootstrap-signing': 'true' }), bootstrapToken('stale1', { expiration: '2020-01-01T00:00:00Z' })),
    together(remove('Secret', 'kube-system/bootstrap-token-signer')),
    remove('ConfigMap', 'kube-public/cluster-info'),
  ],
  'certificate: approved': [create(request('kubernetes.io/kube-apiserver-client')), decide('Approved')],
  'certificate: denied': [create(request('kubernetes.io/kube-apiserver-client')), decide('Denied')],
  'certificate: of the wrong kind': [create(request('kubernetes.io/kubelet-serving')), decide('Approved')],
  'clusterrole: aggregation': [
    create(role('a', 'pods'), object('ClusterRole', '@-all', { aggregationRule: { clusterRoleSelectors: [{ matchLabels: { part: '@' } }] } })),
    create(role('b', 'nodes')),
    remove('ClusterRole', '@-a'),
  ],

  'scheduler: resources': [create(pod('p', requests('3'))), create(pod('q', requests('3'))), create(pod('r', requests('3'))), remove('Pod', 'p')],
  'scheduler: anti-affinity': [create(workload('StatefulSet', { replicas: 3 }, { affinity: apart })), nodes.add('c')],
  'scheduler: spread': [
    create(
      workload(
        'StatefulSet',
        { replicas: 4 },
        {
          topologySpreadConstraints: [
            { maxSkew: 1, topologyKey: 'kubernetes.io/hostname', whenUnsatisfiable: 'DoNotSchedule', labelSelector: { matchLabels: s.labels } },
          ],
        },
      ),
    ),
  ],
  'scheduler: host ports': [
    create(workload('StatefulSet', { replicas: 3 }, { containers: containers('one', { ports: [{ containerPort: 80, hostPort: 80 }] }) })),
  ],
  'scheduler: gates': [create(pod('p', { schedulingGates: [{ name: 'wait' }] })), patch('Pod', 'p', { spec: { schedulingGates: null } })],
  'scheduler: preemption': [
    create(object('PriorityClass', '@-high', { value: 100 }), pod('low', { ...onA, ...requests('3') }, { annotations: { lingers: 'yes' } })),
    create(pod('high', { ...onA, ...requests('3'), priorityClassName: '@-high' })),
    release,
  ],
};

module.exports = { scenarios };
