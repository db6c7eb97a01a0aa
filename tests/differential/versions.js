// Plays seeded sequences of requests to both servers and compares the responses, what the admission webhooks saw, lists and watches.
// A sequence is the life of one object. It runs through several epochs, and the storage version changes between them.
// tests/differential/versions starts it. Accepted differences are in versions_accepted.txt.
const fs = require('fs');
const https = require('https');
const { servers, send, lineOf, Accepted, finish } = require('./client.js');
const { VERSIONS, object, map, shapeOf, definition, convert, webhooks, admission, valueFor } = require('./versions_widgets.js');
/** @typedef {import('./versions_widgets.js').Tree} Tree */
/** @typedef {import('./versions_widgets.js').World} World */
/** @typedef {import('./versions_widgets.js').Random} Random */
/** @typedef {{status: number, object: Tree, text: string, warnings?: string}} Reply */
/** @typedef {{verb: string, path: string, body?: any, edit?: (live: Tree) => Tree}} Step `edit` makes the body from a GET */
/** @typedef {{name: string, world: World, random: Random, log: string[], replicas: number, exists: boolean, over: boolean}} Sequence */

const SIDES = [0, 1];
const STORAGE = ['v2', 'v1', 'v3', 'v2']; // by epoch
const STEPS = 6; // of a sequence in one epoch
const WORKERS = 4;
const DRY_RUNS = 300; // of two keys in a Go map, the later one comes first in one iteration of eight
const AWAIT_MS = 120000;
/** @type {World[]} */
const worlds = [
  { group: 'typed.example.com', converts: true, admits: false },
  { group: 'admitted.example.com', converts: true, admits: true },
  { group: 'plain.example.com', converts: false, admits: true },
];
const counts = { requests: 0, conversions: 0, reviews: 0, events: 0, ended: 0, skipped: 0, random: 0 };
/** @type {Record<number, number>} */
const statuses = {};
/** @type {(import('./client.js').Difference & {log: string[]})[]} */
const found = [];

// --- the webhooks' server

/** The last review of each webhook, by side and object name. @type {Map<string, Tree>[]} */
const reviews = SIDES.map(() => new Map());
const certificate = fs.readFileSync(`${process.env.WEBHOOK_FILES}.crt`);
/** @type {(side: number, name: string) => Tree} */
const clientConfig = (side, name) => ({ url: `https://${process.env.WEBHOOKS}/${side}/${name}`, caBundle: certificate.toString('base64') });

/** @type {(side: number, name: string, request: Tree) => Tree} */
function respond(side, name, request) {
  if (name === 'convert') {
    counts.conversions += side;
    return { result: { status: 'Success' }, convertedObjects: request.objects.map((/** @type {Tree} */ o) => convert(o, request.desiredAPIVersion)) };
  }
  const { uid, userInfo, ...seen } = request;
  reviews[side].set(request.name, { ...reviews[side].get(request.name), [name]: seen });
  const { patch, denies } = webhooks[name];
  if (patch) return { allowed: true, patchType: 'JSONPatch', patch: Buffer.from(JSON.stringify(patch(request.object))).toString('base64') };
  return { allowed: !denies?.(request.object ?? {}), status: { message: `asked in ${request.requestResource.version}` } };
}

const listener = https.createServer({ cert: certificate, key: fs.readFileSync(`${process.env.WEBHOOK_FILES}.key`) }, (incoming, outgoing) => {
  /** @type {Buffer[]} */
  const parts = [];
  incoming.on('data', part => parts.push(part));
  incoming.on('end', () => {
    const [, side, name] = String(incoming.url).split(/[/?]/);
    const { apiVersion, kind, request } = JSON.parse(Buffer.concat(parts).toString());
    outgoing.setHeader('Content-Type', 'application/json');
    outgoing.end(JSON.stringify({ apiVersion, kind, response: { uid: request.uid, ...respond(Number(side), name, request) } }));
  });
});
listener.keepAliveTimeout = 0; // to close an idle connection could fail a call that has just begun

// --- comparison

/** Replaces what differs between any two servers. The order of managers and of conflicts follows from times and from Go's maps.
 * @type {(value: any, key?: string) => any} */
function comparable(value, key = '') {
  if (['uid', 'resourceVersion', 'creationTimestamp', 'deletionTimestamp', 'time', 'continue'].includes(key)) return value ? 'set' : undefined;
  if (key === 'managedFields' && value)
    return Object.fromEntries(
      value.map((/** @type {Tree} */ e) => [[e.manager, e.operation, e.apiVersion.split('/')[1], e.subresource ?? ''].join('/'), comparable(e)]).sort(),
    );
  if (key === 'causes') return value.map((/** @type {Tree} */ cause) => `${cause.field} ${cause.message}`).sort();
  if (Array.isArray(value)) return value.map(item => comparable(item));
  if (value === null || typeof value !== 'object') return value;
  if (value.kind === 'Scale') value = { ...value, spec: { replicas: 0, ...value.spec } }; // Go leaves out the zero
  return Object.fromEntries(
    Object.keys(value)
      .sort()
      .map(k => [k, comparable(value[k], k)]),
  );
}

/** Lists of strings differ as a whole. @type {(real: any, ours: any, field?: string) => {field: string, real: string, here: string}[]} */
function differences(real, ours, field = '') {
  if (real && ours && typeof real === 'object' && typeof ours === 'object' && typeof (real[0] ?? ours[0]) !== 'string')
    return [...new Set([...Object.keys(real), ...Object.keys(ours)])].flatMap(key => differences(real[key], ours[key], `${field}.${key}`));
  const [a, b] = [real, ours].map(value => JSON.stringify(value) ?? '(absent)');
  return a === b ? [] : [{ field, real: a, here: b }];
}

/** @type {(a: any, b: any) => boolean} */
const isSame = (a, b) => differences(comparable(a), comparable(b)).length === 0;

/** @type {(where: string, pair: any[], log?: string[]) => boolean} */
function agree(where, [real, ours], log = []) {
  const all = differences(comparable(real), comparable(ours));
  for (const one of all) found.push({ where, ...one, status: ours?.status, log: [...log, `real ${JSON.stringify(real)}`, `here ${JSON.stringify(ours)}`] });
  return all.length === 0;
}

/** keelson also explains a deletion that waits, and gives a webhook's denial the reason of its code. @type {(reply: Reply) => Tree} */
const outcome = ({ status, warnings, object: body }) => ({
  status,
  warnings: warnings?.includes('/keelson.io/v1/blockers') ? undefined : warnings,
  body: body.message?.startsWith('admission webhook') ? { ...body, reason: undefined } : body,
});

/** Valid applies that kube-apiserver refuses and keelson carries out. To keep the objects comparable, keelson does not get them. */
const defects = [
  /failed to prune fields: .*invalid metadata of type <nil>/, // it has removed the metadata from an intermediate object
  /is invalid: .*Invalid value: "null": \S+ in body must be of type (object|array)/, // what the applier leaves empty becomes null
];

// --- requests

/** @type {<T>(each: (side: number) => Promise<T>) => Promise<T[]>} */
const both = each => Promise.all(SIDES.map(each));
/** @type {(side: number, verb: string, path: string, body?: any) => Promise<Reply>} */
const ask = (side, verb, path, body) => send(servers[side], { verb, path, body: body === undefined ? '' : JSON.stringify(body) });
/** @type {(world: World, version: string) => string} */
const widgets = (world, version) => `/apis/${world.group}/${version}/namespaces/default/widgets`;

/** @type {(what: string, holds: () => Promise<boolean> | boolean) => Promise<void>} */
async function until(what, holds) {
  for (const end = Date.now() + AWAIT_MS; !(await holds());) {
    if (Date.now() > end) throw new Error(`waited in vain for ${what}`);
    await new Promise(resolve => {
      setTimeout(resolve, 50);
    });
  }
}

/** @type {(side: number, verb: string, path: string, body?: any) => Promise<Tree>} */
async function must(side, verb, path, body) {
  const reply = await ask(side, verb, path, body);
  if (reply.status >= 300) throw new Error(`${servers[side].url}: ${verb} ${path}: ${reply.text}`);
  return reply.object;
}

// --- sequences

/** @type {(seed: number) => Random} */
function seeded(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return below => {
    state = (state + 0x6d2b79f5) | 0;
    const mixed = Math.imul(state ^ (state >>> 15), 0x2c1b3c6d);
    return (Math.imul(mixed ^ (mixed >>> 12), 0x297a2d39) >>> 8) % below;
  };
}

/** No step applies a Scale, which kube-apiserver cannot do for a custom resource. @type {(s: Sequence) => Step} */
function nextStep(s) {
  const { random, world, name } = s;
  const version = VERSIONS[random(3)];
  const shape = shapeOf(world, version);
  const collection = widgets(world, version);
  const path = `${collection}/${name}`;
  const head = { apiVersion: `${world.group}/${version}`, kind: 'Widget' };
  const spec = valueFor(random, object(shape.spec));
  const status = valueFor(random, object(shape.status));
  const labels = random(3) === 0 ? valueFor(random, map) : undefined;
  const field = Object.keys(shape.spec)[random(Object.keys(shape.spec).length)];
  const updater = `?fieldManager=u${random(2)}${random(20) === 0 ? '&dryRun=All' : ''}`;
  const applier = `?fieldManager=a${random(3)}${random(2) === 0 ? '&force=true' : ''}`;
  const scale = { apiVersion: 'autoscaling/v1', kind: 'Scale', metadata: { name }, spec: { replicas: ++s.replicas } };
  const finalizers = random(6) === 0 ? ['example.com/keep'] : undefined;
  const create = { verb: 'POST', path: collection + updater, body: { ...head, metadata: { name, labels, finalizers }, spec } };
  const apply = { verb: 'APPLY', path: path + applier, body: { ...head, metadata: { name, labels }, spec: random(8) === 0 ? undefined : spec } };
  /** @type {[number, Step][]} */
  const weighted = [
    [s.exists ? 1 : 300, create],
    [s.exists ? 36 : 300, apply],
    [8, { verb: 'GET', path }],
    [8, { verb: 'PUT', path: path + updater, edit: live => ({ ...live, spec: { ...live.spec, [field]: undefined, ...spec } }) }],
    [2, { verb: 'PUT', path: path + updater, edit: live => live }],
    [10, { verb: 'MERGE', path: path + updater, body: { metadata: { labels }, spec: { [field]: null, ...spec } } }],
    [2, { verb: 'MERGE', path: path + updater, body: { metadata: { finalizers: null } } }],
    [5, { verb: 'JSON', path: path + updater, body: Object.keys(spec).map(key => ({ op: 'add', path: `/spec/${key}`, value: spec[key] })) }],
    [2, { verb: 'JSON', path: path + updater, body: [{ op: 'remove', path: `/spec/${field}` }] }],
    [3, { verb: 'PUT', path: `${path}/status?fieldManager=operator`, edit: live => ({ ...live, status }) }],
    [3, { verb: 'MERGE', path: `${path}/status?fieldManager=operator`, body: { status } }],
    [6, { verb: 'APPLY', path: `${path}/status${applier}`, body: { ...head, metadata: { name }, status } }],
    [2, { verb: 'GET', path: `${path}/scale` }],
    [3, { verb: 'PUT', path: `${path}/scale?fieldManager=scaler`, body: scale }],
    [3, { verb: 'MERGE', path: `${path}/scale?fieldManager=scaler`, body: { spec: scale.spec } }],
    [3, { verb: 'DELETE', path }],
  ];
  let left = random(weighted.reduce((sum, [weight]) => sum + weight, 0));
  return (weighted.find(([weight]) => (left -= weight) < 0) ?? weighted[0])[1];
}

/** If a list is atomic in one version and a set in another, the items that an apply removes depend on the order of a Go map. This
 * puts kube-apiserver's object back, and looks for keelson's list among those of its dry runs.
 * @type {(s: Sequence, earlier: Tree, apply: Step, tags: string[] | undefined) => Promise<boolean>} */
async function isPossible(s, earlier, apply, tags) {
  const path = `${widgets(s.world, 'v2')}/${s.name}`;
  // The first write restores the values, and takes them from their managers. The second restores the managers.
  for (let i = 0; i < 2; i++) {
    const { resourceVersion } = (await must(0, 'GET', path)).metadata;
    await must(0, 'PUT', path, { ...earlier, metadata: { ...earlier.metadata, resourceVersion } });
  }
  for (let i = 0; i < DRY_RUNS; i++) {
    const reply = await ask(0, 'APPLY', `${apply.path}&dryRun=All`, apply.body);
    if (reply.status === 200 && isSame(reply.object.spec?.tags, tags)) return true;
  }
  return false;
}

/** Returns whether the servers still agree. @type {(s: Sequence, step: Step) => Promise<boolean>} */
async function play(s, { verb, path, body, edit }) {
  const what = `${s.name} ${verb} ${path.replace(/\/apis\/|\.example\.com|\/namespaces.*?widgets(\/w\d+)?/g, '')}`;
  let bodies = [body, body];
  if (edit) {
    const live = await both(side => ask(side, 'GET', path.replace(/(\/status)?\?.*/, '')));
    counts.requests++;
    if (!agree(`${what} before`, live.map(outcome), s.log)) return false;
    if (live[0].status !== 200) return true;
    bodies = live.map(reply => edit(reply.object));
  }
  const earlier = verb === 'APPLY' && s.world.converts ? await ask(0, 'GET', `${widgets(s.world, 'v2')}/${s.name}`) : undefined;
  reviews.forEach(seen => seen.delete(s.name));
  const replies = [await ask(0, verb, path, bodies[0])];
  if (verb === 'APPLY' && defects.some(defect => defect.test(replies[0].object.message ?? ''))) {
    counts.skipped++;
    return true;
  }
  replies.push(await ask(1, verb, path, bodies[1]));
  counts.requests++;
  statuses[replies[0].status] = (statuses[replies[0].status] ?? 0) + 1;
  s.log.push(`${what} ${JSON.stringify({ ...bodies[0], metadata: { ...bodies[0]?.metadata, managedFields: undefined } })} → ${replies[0].status}`);
  if (replies[0].status === 404) s.exists = false;
  else if (!path.includes('dryRun') && replies[0].status < 300) s.exists = replies[0].object.kind !== 'Status';
  if (earlier && replies.every(reply => reply.status === 200) && !isSame(replies[0].object.spec?.tags, replies[1].object.spec?.tags)) {
    counts.random++;
    const tags = replies[1].object.spec?.tags;
    if (await isPossible(s, earlier.object, { verb, path, body }, tags)) replies[0].object.spec = { ...replies[0].object.spec, tags };
    agree(what, replies.map(outcome), s.log);
    return false;
  }
  if (!agree(what, replies.map(outcome), s.log)) return false;
  // Before a failure, either server may have tried a stale copy from its cache.
  if (replies[0].status >= 300) return true;
  const seen = reviews.map(all => all.get(s.name));
  counts.reviews += Object.keys(seen[0] ?? {}).length;
  return agree(`${what} review`, seen, s.log);
}

/** After a difference the two objects are no longer comparable. @type {(s: Sequence) => Promise<void>} */
async function abandon(s) {
  const path = `${widgets(s.world, 'v2')}/${s.name}`;
  s.over = true;
  counts.ended++;
  await both(async side => {
    await ask(side, 'MERGE', path, { metadata: { finalizers: null } });
    await ask(side, 'DELETE', path);
  });
}

/** @type {(sequences: Sequence[]) => Promise<void>} */
async function playEpoch(sequences) {
  const waiting = sequences.filter(s => !s.over);
  const work = async () => {
    for (let s; (s = waiting.shift());) for (let i = 0; i < STEPS && !s.over; i++) if (!(await play(s, nextStep(s)))) await abandon(s);
  };
  await Promise.all(Array.from({ length: WORKERS }, work));
}

// --- lists and watches

/** A write between the pages makes the later ones come from the store's history.
 * @type {(side: number, world: World, version: string, query: string, ignored: Set<string>) => Promise<Tree[]>} */
async function listPages(side, world, version, query, ignored) {
  const items = [];
  for (let token = '', first = true; first || token; first = false) {
    const page = await must(side, 'GET', `${widgets(world, version)}?${query}&continue=${token}`);
    counts.requests += side;
    items.push(...page.items.filter((/** @type {Tree} */ item) => !ignored.has(item.metadata.name)));
    token = page.metadata.continue ?? '';
    if (first) await mark(side, world, `${version} ${query}`);
  }
  return items;
}

/** Writes the object that is last in every list. @type {(side: number, world: World, text: string) => Promise<Tree>} */
const mark = (side, world, text) =>
  must(side, 'APPLY', `${widgets(world, 'v2')}/z?fieldManager=mark`, {
    apiVersion: `${world.group}/v2`,
    kind: 'Widget',
    metadata: { name: 'z', annotations: { mark: text } },
  });

/** @type {(world: World, ignored: Set<string>) => Promise<void>} */
async function compareLists(world, ignored) {
  for (const version of VERSIONS) {
    const field = `fieldSelector=${shapeOf(world, version).selectable}%3Dx`;
    for (const query of ['', 'limit=7', 'labelSelector=a', 'labelSelector=!a&limit=20', field, `${field}&limit=5`])
      agree(`LIST ${world.group}/${version}?${query}`, await both(side => listPages(side, world, version, query, ignored)));
  }
}

/** Collects the events by object. Whether a write that changes only a time is stored depends on the clock, so repetitions are dropped.
 * @type {(side: number, path: string) => Promise<{events: Record<string, Tree[]>, close: () => void}>} */
async function watch(side, path) {
  const { url, client } = servers[side];
  const { resourceVersion } = (await must(side, 'GET', `${path}?limit=1`)).metadata;
  /** @type {Record<string, Tree[]>} */
  const events = {};
  const request = client.get(`${url}${path}?watch=true&resourceVersion=${resourceVersion}`, { headers: { Authorization: 'Bearer admin' } });
  request.on('error', () => {}); // a watch that ends early misses the last event, which is awaited
  const response = await new Promise(resolve => {
    request.on('response', resolve);
  });
  let rest = '';
  response.setEncoding('utf8').on('error', () => {});
  response.on('data', (/** @type {string} */ part) => {
    const lines = (rest + part).split('\n');
    rest = lines.pop() ?? '';
    for (const event of lines.map(line => JSON.parse(line))) {
      const own = (events[event.object.metadata.name] ??= []);
      const last = own.at(-1);
      if (!last || event.type !== 'MODIFIED' || !isSame(last.object, event.object)) own.push(event);
    }
  });
  return { events, close: () => request.destroy() };
}

// --- epochs

/** @type {(side: number, world: World, epoch: number) => Promise<void>} */
async function define(side, world, epoch) {
  const crd = definition(world, STORAGE[epoch], `Epoch${epoch}`, clientConfig(side, 'convert'));
  await must(side, 'APPLY', `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${crd.metadata.name}?fieldManager=test`, crd);
  for (const version of VERSIONS) {
    await until('the new definition', async () => (await ask(side, 'TABLE', `${widgets(world, version)}?limit=1`)).text.includes(`Epoch${epoch}`));
    const probe = { verb: 'GET', path: `${widgets(world, version)}?watch=true`, headOnly: true };
    await until('the watch cache', async () => (await send(servers[side], probe)).status === 200);
  }
}

/** @type {(side: number, world: World) => Promise<void>} */
async function admit(side, world) {
  for (const [collection, body] of admission(world, name => clientConfig(side, name)))
    await must(side, 'POST', `/apis/admissionregistration.k8s.io/v1/${collection}`, body);
  for (const [port, wanted] of [
    [13, '"port":14'],
    [666, 'asked in v1'],
    [5000, 'too high'],
  ]) {
    const probe = { apiVersion: `${world.group}/v1`, kind: 'Widget', metadata: { name: 'probe' }, spec: { port } };
    await until(`admission to respond with ${wanted}`, async () =>
      (await ask(side, 'POST', `${widgets(world, 'v1')}?dryRun=All`, probe)).text.includes(String(wanted)),
    );
  }
}

/** @type {(world: World, sequences: Sequence[], epoch: number) => Promise<void>} */
async function runEpoch(world, sequences, epoch) {
  await both(side => define(side, world, epoch));
  if (epoch === 0 && world.admits) await both(side => admit(side, world));
  const watches = await Promise.all(VERSIONS.map(version => both(side => watch(side, widgets(world, version)))));
  await playEpoch(sequences);
  await compareLists(world, new Set(sequences.filter(s => s.over).map(s => s.name)));
  await both(side => mark(side, world, `end ${epoch}`));
  for (const [i, pair] of watches.entries()) {
    await until('the last event', () => pair.every(w => w.events.z?.at(-1)?.object.metadata.annotations.mark === `end ${epoch}`));
    pair.forEach(w => w.close());
    for (const s of sequences.filter(one => !one.over)) {
      // The first event may be such a repetition, too, so it counts only if both servers have sent it.
      const lists = pair.map(w => w.events[s.name] ?? []);
      const longer = lists.find(events => events.length > Math.min(lists[0].length, lists[1].length));
      if (longer?.[0].type === 'MODIFIED' && epoch > 0 && isSame(longer[0].object, previous.get(`${s.name} ${i}`))) longer.shift();
      counts.events += lists[0].length;
      agree(`${s.name} WATCH ${VERSIONS[i]}`, lists, s.log);
      if (lists[0].length > 0) previous.set(`${s.name} ${i}`, lists[0].at(-1)?.object);
    }
  }
}
/** The object of each sequence's last event, by name and version. @type {Map<string, Tree | undefined>} */
const previous = new Map();

async function main() {
  const [count = 300, first = 0] = process.argv.slice(2).map(Number);
  const [host, port] = String(process.env.WEBHOOKS).split(':');
  listener.listen(Number(port), host);
  /** @type {Sequence[]} */
  const sequences = Array.from({ length: count }, (_, i) => first + i).map(seed => ({
    name: `w${seed}`,
    world: worlds[seed % worlds.length],
    random: seeded(seed),
    log: [],
    replicas: 10,
    exists: false,
    over: false,
  }));
  await Promise.all(
    worlds.map(async world => {
      const own = sequences.filter(s => s.world === world);
      for (let epoch = 0; own.length > 0 && epoch < STORAGE.length; epoch++) await runEpoch(world, own, epoch);
    }),
  );
  const { open, failures } = new Accepted('versions_accepted.txt').verdict(found, { isWholeRun: process.argv.length === 2 });
  if (process.env.VERBOSE) for (const one of open) console.log([lineOf(one), ...one.log].join('\n    '));
  finish(
    failures,
    `${count} sequences, ${counts.requests} requests (by status: ${JSON.stringify(statuses)}), ${counts.reviews} admission reviews, ${counts.events} watch events, ` +
      `${counts.conversions} conversion calls; ${counts.skipped} applies skipped; ${counts.random} applies with several outcomes, ${found.length - open.length} accepted and ${open.length} other differences ended ${counts.ended} sequences early`,
  );
}

main().catch(error => {
  console.log(error);
  process.exit(1);
});
