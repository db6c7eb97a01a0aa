// An operator for the kind Database, in one namespace. It starts no real database. For each one it keeps:
//
//   a Secret NAME                    with a random password
//   a ConfigMap NAME-N per shard     with the version and the Secret's UID. Users keep their own keys in it
//   a ConfigMap per backup request   with a generated name
//   a key in the ConfigMap catalog   which all databases share, so only a finalizer can remove it
//
// A shard with the annotation example.com/keep stays when its database shrinks.
import { randomBytes } from 'node:crypto';
import { Cache, call, Election, namespace, Queue, unless } from './kube.mjs';

const DATABASES = `/apis/example.com/v1/namespaces/${namespace}/databases`;
const CONFIGMAPS = `/api/v1/namespaces/${namespace}/configmaps`;
const SECRETS = `/api/v1/namespaces/${namespace}/secrets`;
const FINALIZER = 'example.com/database';
const KEEP = 'example.com/keep';
const CATALOG = 'catalog';

const election = new Election('database-operator');
const queue = new Queue();
const databases = new Cache(DATABASES, database => queue.add(database.metadata.name));
const configMaps = new Cache(CONFIGMAPS, queueOwner);
const secrets = new Cache(SECRETS, queueOwner);

function queueOwner({ metadata }) {
  if (metadata.labels?.database) queue.add(metadata.labels.database);
  if (metadata.name === CATALOG) for (const name of databases.objects.keys()) queue.add(name);
}

function write(method, path, body) {
  election.check();
  console.error(method, path, body.metadata?.name ?? '');
  return call(method, path, body);
}

// The preconditions refuse the deletion if the object is not the one that was judged.
function remove(collection, { metadata: { name, uid, resourceVersion } }) {
  return unless(404, write('DELETE', `${collection}/${name}`, { preconditions: { uid, resourceVersion } }));
}

function metadataOfChild(database, labels) {
  const { name, uid } = database.metadata;
  const owner = { apiVersion: 'example.com/v1', kind: 'Database', name, uid, controller: true };
  return { labels: { database: name, ...labels }, ownerReferences: [owner] };
}

const isChild = (database, object) => object.metadata.ownerReferences?.[0].uid === database.metadata.uid;

async function listChildren(collection, database, selector = '') {
  const list = await call('GET', `${collection}?labelSelector=database=${database.metadata.name}${selector}`);
  return list.items.filter(object => isChild(database, object));
}

// The next two return the database as their write has left it.

function setFinalizers(database, finalizers) {
  const { name, resourceVersion } = database.metadata;
  return write('PATCH', `${DATABASES}/${name}`, { metadata: { resourceVersion, finalizers } });
}

function setStatus(database, status) {
  if (Object.entries(status).every(([key, value]) => database.status?.[key] === value)) return database;

  const { name, resourceVersion } = database.metadata;
  return write('PATCH', `${DATABASES}/${name}/status`, { metadata: { resourceVersion }, status });
}

// --- the parts of a database ---

/** Returns its UID. It is read from the API, because a cache may still have a replaced one. */
async function ensureSecret(database) {
  const { name } = database.metadata;
  const secret =
    (await unless(404, call('GET', `${SECRETS}/${name}`))) ??
    (await write('POST', SECRETS, {
      metadata: { name, ...metadataOfChild(database) },
      stringData: { password: randomBytes(16).toString('hex') },
    }));
  if (!isChild(database, secret)) throw new Error(`the Secret ${name} has another owner`);
  return secret.metadata.uid;
}

async function ensureShard(database, index, secretUid) {
  const name = `${database.metadata.name}-${index}`;
  const data = { version: database.spec.version, secretUid };
  const shard = configMaps.objects.get(name);

  // With an outdated cache, either write fails with 409, and the database is tried again.
  if (!shard) {
    await write('POST', CONFIGMAPS, { metadata: { name, ...metadataOfChild(database, { shard: `${index}` }) }, data });
  } else if (!isChild(database, shard)) {
    throw new Error(`the ConfigMap ${name} has another owner`);
  } else if (shard.data?.version !== data.version || shard.data.secretUid !== secretUid) {
    const { resourceVersion } = shard.metadata;
    await write('PATCH', `${CONFIGMAPS}/${name}`, { metadata: { resourceVersion }, data });
  }
}

async function removeSurplusShards(database) {
  for (const shard of [...configMaps.objects.values()]) {
    const { labels, annotations } = shard.metadata;
    const isSurplus = isChild(database, shard) && Number(labels.shard) >= database.spec.shards;
    if (isSurplus && !annotations?.[KEEP]) await remove(CONFIGMAPS, shard);
  }
}

// A generated name does not refuse a second create. So only the API can tell that an earlier attempt has not succeeded.
async function ensureBackup(database) {
  const { backup } = database.spec;
  if (!backup || backup === database.status?.backup) return;
  if ((await listChildren(CONFIGMAPS, database, `,backup=${backup}`)).length > 0) return;

  const metadata = { generateName: `${database.metadata.name}-backup-`, ...metadataOfChild(database, { backup }) };
  await write('POST', CONFIGMAPS, { metadata, data: { of: database.metadata.name } });
}

/** `entry` null removes it. */
async function setCatalogEntry(name, entry) {
  const catalog = await unless(404, call('GET', `${CONFIGMAPS}/${CATALOG}`));
  if ((catalog?.data?.[name] ?? null) === entry) return;

  if (catalog) await write('PATCH', `${CONFIGMAPS}/${CATALOG}`, { data: { [name]: entry } });
  else await write('POST', CONFIGMAPS, { metadata: { name: CATALOG }, data: { [name]: entry } });
}

// --- reconciliation ---

// The finalizer goes last, so that a crash leaves something to do. Shards go before the Secret that they need.
async function finalize(database) {
  await setCatalogEntry(database.metadata.name, null);
  for (const collection of [CONFIGMAPS, SECRETS]) {
    for (const child of await listChildren(collection, database)) await remove(collection, child);
  }

  const others = database.metadata.finalizers.filter(finalizer => finalizer !== FINALIZER);
  await setFinalizers(database, others);
}

async function reconcile(name) {
  let database = databases.objects.get(name);
  if (!database) return;

  // After a restart, the cache may show a past in which shards were surplus. A newer version brings its own event.
  const current = await unless(404, call('GET', `${DATABASES}/${name}`));
  if (current?.metadata.resourceVersion !== database.metadata.resourceVersion) return;

  const finalizers = database.metadata.finalizers ?? [];
  if (database.metadata.deletionTimestamp) {
    if (finalizers.includes(FINALIZER)) await finalize(database);
    return;
  }
  if (!finalizers.includes(FINALIZER)) database = await setFinalizers(database, [...finalizers, FINALIZER]);

  // A shard leaves the service before it is deleted, and enters it after it is created.
  const { shards, version, backup } = database.spec;
  if (shards < database.status?.shards) database = await setStatus(database, { shards });
  await removeSurplusShards(database);

  const secretUid = await ensureSecret(database);
  for (let index = 0; index < shards; index++) await ensureShard(database, index, secretUid);

  await ensureBackup(database);
  await setCatalogEntry(name, `version ${version}, ${shards} shards`);
  await setStatus(database, { shards, backup, observedGeneration: database.metadata.generation });
}

await election.win();
await Promise.all([databases, configMaps, secrets].map(cache => cache.start()));
await queue.run(reconcile);
