// One of the two clusters of controllers_compare.js: what its watches show of each scenario, and the parts of a cluster that the test
// plays itself, in the same way on both sides: hollow nodes, a volume provisioner and an attacher.
const { send } = require('./client.js');

/** @typedef {Record<string, any>} Json */
/**
 * What a cluster has of one scenario.
 * @typedef {object} Scene
 * @property {string} id the name of its namespace, and the prefix of its cluster-scoped objects
 * @property {Map<string, Map<string, Json>>} objects by kind and name
 * @property {Map<string, Json>} events one of each object, type and reason
 * @property {Map<string, string>} aliases the random parts of names, and what they stand for
 * @property {Set<string>} silent nodes that report nothing
 * @property {Set<string>} done what the hollow parts have done, so that they do it once
 * @property {boolean} [ending] its namespace is being deleted, which refuses events at some point
 * @property {Json} [set] its StatefulSet as it was last seen, also after its deletion
 * @property {number} changes counts all that the watches have shown
 */

const group = (apiVersion, kinds, namespaced = true) => kinds.split(' ').map(kind => [kind, { apiVersion, namespaced }]);
const kinds = new Map([
  ...group('v1', 'ConfigMap Endpoints Event PersistentVolumeClaim Pod ReplicationController ResourceQuota Secret Service ServiceAccount'),
  ...group('v1', 'Namespace Node PersistentVolume', false),
  ...group('apps/v1', 'ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet'),
  ...group('autoscaling/v2', 'HorizontalPodAutoscaler'),
  ...group('batch/v1', 'CronJob Job'),
  ...group('certificates.k8s.io/v1', 'CertificateSigningRequest', false),
  ...group('discovery.k8s.io/v1', 'EndpointSlice'),
  ...group('policy/v1', 'PodDisruptionBudget'),
  ...group('rbac.authorization.k8s.io/v1', 'ClusterRole', false),
  ...group('resource.k8s.io/v1', 'DeviceTaintRule', false),
  ...group('resource.k8s.io/v1', 'ResourceClaim'),
  ...group('storage.k8s.io/v1', 'VolumeAttachment VolumeAttributesClass', false),
]);
const watched = [...kinds.keys()];
// No controller writes these.
for (const [kind, facts] of [
  ...group('apiextensions.k8s.io/v1', 'CustomResourceDefinition', false),
  ...group('coordination.k8s.io/v1', 'Lease'),
  ...group('example.com/v1', 'Herd'),
  ...group('resource.k8s.io/v1', 'DeviceClass ResourceSlice', false),
  ...group('scheduling.k8s.io/v1', 'PriorityClass', false),
  ...group('storage.k8s.io/v1', 'CSIDriver CSINode StorageClass', false),
  ...group('storage.k8s.io/v1', 'CSIStorageCapacity'),
])
  kinds.set(kind, facts);

/** @type {(kind: string, namespace?: string, name?: string) => string} */
function pathOf(kind, namespace, name) {
  const { apiVersion, namespaced } = kinds.get(kind);
  const plural = kind === 'Endpoints' ? 'endpoints' : kind.toLowerCase().replace(/y$/, 'ie') + (kind.endsWith('s') ? 'es' : 's');
  return `/api${apiVersion === 'v1' ? '' : 's'}/${apiVersion}${namespaced && namespace ? `/namespaces/${namespace}` : ''}/${plural}${name ? `/${name}` : ''}`;
}

const CONNECTIONS_MAX = 5;
const PROVISIONER = 'hollow.example.com';
// Kubernetes delays a Job's next pod by the time since the last one finished, so the pods here finished long ago.
const LONG_AGO = '2020-01-01T00:00:00Z';
const stamp = (ms = Date.now()) => new Date(ms).toISOString().replace(/\.\d+/, '');
const hasEnded = pod => ['Succeeded', 'Failed'].includes(pod.status.phase);

const statuses = (pod, state) => pod.spec.containers.map(({ name, image }) => ({ name, image, imageID: '', ready: false, restartCount: 0, state }));

/** The status of a pod whose containers have exited. @type {(pod: Json, exitCode: number) => Json} */
const exited = (pod, exitCode) => ({
  phase: exitCode === 0 ? 'Succeeded' : 'Failed',
  conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: LONG_AGO }],
  containerStatuses: statuses(pod, { terminated: { exitCode, finishedAt: LONG_AGO } }),
});

// Of otherwise equal pods, controllers delete the one that became ready last. These times make that the same pod on both sides.
function readySince(pod) {
  if (pod.spec.containers[0].image === 'fresh') return stamp();
  const index = Number(pod.metadata.labels?.['batch.kubernetes.io/job-completion-index'] ?? 0);
  return stamp(pod.spec.nodeName.endsWith('-a') ? Date.parse(LONG_AGO) + index * 1000 : Date.now() - (Date.now() % 86400000) - 86400000 + index * 1000);
}

class Cluster {
  /**
   * @param {Json} server one of `servers` in client.js
   * @param {number} heartbeatMs between two renewals of a node's Lease
   */
  constructor(server, heartbeatMs) {
    this.heartbeatMs = heartbeatMs;
    this.server = server;
    /** @type {Map<string, Scene>} */
    this.scenes = new Map();
    /** @type {Map<string, number>} the newest resourceVersion that each watch has shown */
    this.versions = new Map();
    this.addresses = 0;
    this.networks = 0;
  }

  /** @type {(verb: string, path: string, body?: Json) => Promise<{status: number, object: Json}>} */
  async ask(verb, path, body) {
    const one = { verb, path, body: body && JSON.stringify(body) };
    // A server may close an idle connection just when it is reused, or a new one whose handshake is slow.
    for (let attempt = 1; ; attempt++) {
      try {
        return await send(this.server, one);
      } catch (error) {
        if (attempt === CONNECTIONS_MAX) throw error;
      }
    }
  }

  async start() {
    for (const kind of watched) {
      const { object } = await this.ask('GET', `${pathOf(kind)}?limit=1`);
      this.versions.set(kind, Number(object.metadata.resourceVersion));
      this.watch(kind);
    }
  }

  watch(kind) {
    const url = `${this.server.url}${pathOf(kind)}?watch=true&resourceVersion=${this.versions.get(kind)}`;
    this.server.client.get(url, { agent: false, headers: { Authorization: 'Bearer admin' } }, response => {
      // kube-apiserver can be ready before its watch caches are.
      const delay = response.statusCode === 429 && Number(response.headers['retry-after']);
      if (delay) return response.resume().on('end', () => setTimeout(() => this.watch(kind), delay * 1000));
      if (response.statusCode !== 200) throw new Error(`${url}: ${response.statusCode}`);
      let rest = '';
      response.setEncoding('utf8');
      response.on('data', text => {
        const lines = (rest + text).split('\n');
        rest = lines.pop();
        for (const line of lines) this.take(kind, JSON.parse(line));
      });
      response.on('end', () => this.watch(kind));
    });
  }

  /** @type {(id: string) => Scene} */
  open(id) {
    const objects = new Map(watched.map(kind => [kind, new Map()]));
    const scene = { id, objects, events: new Map(), aliases: new Map(), silent: new Set(), done: new Set(), changes: 0 };
    scene.heartbeat = setInterval(() => {
      for (const name of objects.get('Node').keys()) if (!scene.silent.has(name)) this.renew(name);
    }, this.heartbeatMs);
    this.scenes.set(id, scene);
    return scene;
  }

  close(scene) {
    clearInterval(scene.heartbeat);
    this.scenes.delete(scene.id);
  }

  renew(node) {
    return this.ask('MERGE', pathOf('Lease', 'kube-node-lease', node), { spec: { renewTime: new Date().toISOString().replace('Z', '000Z') } });
  }

  sceneOf(kind, object) {
    const { namespace, name, labels } = kind === 'Event' ? object.involvedObject : object.metadata;
    return this.scenes.get(namespace) ?? this.scenes.get(labels?.scenario ?? (object.spec?.nodeName ?? name).split('-')[0]);
  }

  take(kind, { type, object }) {
    if (type === 'ERROR') throw new Error(`the watch of ${kind} at ${this.server.url} failed: ${object.message}`);
    this.versions.set(kind, Number(object.metadata.resourceVersion));
    const scene = this.sceneOf(kind, object);
    if (!scene) return;
    const { name, generateName, labels = {} } = object.metadata;
    scene.changes++;
    if (kind === 'Event') {
      if (!scene.ending) scene.events.set(`${object.involvedObject.kind} ${object.involvedObject.name}: ${object.type} ${object.reason}`, object);
      return;
    }
    if (generateName && name.length === generateName.length + 5) scene.aliases.set(name.slice(-5), '*');
    const hash = labels['pod-template-hash'] ?? labels['controller.kubernetes.io/hash'] ?? labels['controller-revision-hash'];
    if (hash && (kind === 'ReplicaSet' || kind === 'ControllerRevision'))
      scene.aliases.set(hash, `#${(object.data ?? object).spec.template.spec.containers[0].image}`);
    if (kind === 'StatefulSet') scene.set = object;
    if (type === 'DELETED') scene.objects.get(kind).delete(name);
    else scene.objects.get(kind).set(name, object);
    if (type !== 'DELETED') this.react(scene, kind, object);
    if (kind === 'Pod' || kind === 'PersistentVolumeClaim' || kind === 'Node') this.reportVolumes(scene);
  }

  // As a kubelet does. Kubernetes detaches a volume at once if its node has not reported it, also from a deleted Node.
  reportVolumes(scene, stopped) {
    const writes = [];
    const isBound = claim => scene.objects.get('PersistentVolumeClaim').get(claim)?.spec.volumeName;
    for (const [name, { metadata, status }] of scene.objects.get('Node')) {
      const pods = [...scene.objects.get('Pod').values()].filter(pod => pod.spec.nodeName === name && !hasEnded(pod) && pod.metadata.uid !== stopped);
      const claims = pods.flatMap(pod => (pod.spec.volumes ?? []).map(volume => volume.persistentVolumeClaim?.claimName));
      const used = [...new Set(claims.filter(isBound))].sort().map(claim => `kubernetes.io/csi/${PROVISIONER}^${scene.id}-${claim}`);
      const key = `${metadata.uid} ${metadata.resourceVersion} ${used}`;
      if (!scene.silent.has(name) && `${used}` !== `${status.volumesInUse ?? []}` && (stopped || !scene.done.has(key)) && scene.done.add(key))
        writes.push(this.ask('MERGE', `${pathOf('Node', '', name)}/status`, { status: { volumesInUse: used.length > 0 ? used : null } }));
    }
    return Promise.all(writes);
  }

  react(scene, kind, object) {
    const once = (what, act) => {
      const key = `${object.metadata.uid} ${what}`;
      if (!scene.done.has(key) && scene.done.add(key)) act();
    };
    const { name, annotations = {}, deletionTimestamp } = object.metadata;
    if (kind === 'Pod' && scene.objects.get('Node').has(object.spec.nodeName) && !scene.silent.has(object.spec.nodeName)) {
      if (deletionTimestamp && !annotations.lingers) once('stop', () => this.stopPod(scene, object));
      else if (!deletionTimestamp && object.status.phase === 'Pending') once('start', () => this.startPod(object));
    } else if (kind === 'PersistentVolumeClaim' && annotations['volume.kubernetes.io/storage-provisioner'] === PROVISIONER) {
      if (!object.spec.volumeName) once('provision', () => this.provision(scene, object));
    } else if (kind === 'PersistentVolume' && annotations['pv.kubernetes.io/provisioned-by'] === PROVISIONER) {
      if (object.status.phase === 'Released') once('delete', () => this.ask('DELETE', pathOf(kind, '', name)));
    } else if (kind === 'VolumeAttachment') {
      once('attach', () => this.ask('MERGE', `${pathOf(kind, '', name)}/status`, { status: { attached: true } }));
    }
  }

  /** @type {(pod: Json, status: Json) => Promise<{status: number, object: Json}>} */
  report({ metadata: { namespace, name, uid } }, status) {
    return this.ask('STRATEGIC', `${pathOf('Pod', namespace, name)}/status`, { metadata: { uid }, status });
  }

  // The image's name says what becomes of a pod.
  startPod(pod) {
    const { image } = pod.spec.containers[0];
    if (image === 'succeeds' || image === 'fails') return this.report(pod, exited(pod, image === 'fails' ? 1 : 0));
    const n = this.addresses++;
    const ip = `10.1.${Math.floor(n / 250) % 250}.${(n % 250) + 1}`;
    const ready = { type: 'Ready', status: image === 'unready' ? 'False' : 'True', lastTransitionTime: readySince(pod) };
    return this.report(pod, {
      phase: 'Running',
      podIP: ip,
      podIPs: [{ ip }],
      startTime: LONG_AGO,
      conditions: [ready],
      containerStatuses: statuses(pod, { running: { startedAt: LONG_AGO } }),
    });
  }

  async stopPod(scene, pod) {
    const { namespace, name, uid } = pod.metadata;
    if (!hasEnded(pod)) await this.report(pod, exited(pod, 143));
    await this.reportVolumes(scene, uid); // a kubelet unmounts before it deletes the pod
    await this.ask('DELETE', pathOf('Pod', namespace, name), { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  provision(scene, { metadata: { namespace, name, uid }, spec }) {
    return this.ask('POST', pathOf('PersistentVolume'), {
      metadata: { generateName: `${scene.id}-${name}-`, annotations: { 'pv.kubernetes.io/provisioned-by': PROVISIONER } },
      spec: {
        claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid },
        accessModes: spec.accessModes,
        capacity: spec.resources.requests,
        storageClassName: spec.storageClassName,
        persistentVolumeReclaimPolicy: 'Delete',
        csi: { driver: PROVISIONER, volumeHandle: `${scene.id}-${name}` },
      },
    });
  }
}

module.exports = { Cluster, kinds, pathOf, exited, hasEnded, stamp, PROVISIONER, LONG_AGO };
