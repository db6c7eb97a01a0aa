// Writes an object that exists: its own manifest, a copy, a change of each field and back, and eight patches at once.
// It compares the responses, whether each write made a revision, and the watch events.
const { isDeepStrictEqual } = require('util');
const { servers, send, repeat } = require('./client');
const { compare } = require('./responses');
const { variants } = require('./variants');

// An API server itself writes the status or the finalizers of these kinds, at any time.
const selfWritten = ['CustomResourceDefinition', 'APIService', 'FlowSchema', 'ValidatingAdmissionPolicy', 'ServiceCIDR'];
const identity = /^\.metadata(\.(name|namespace|uid|finalizers|deletionGracePeriodSeconds)\b.*)?$/;
// kube-apiserver drops or does not validate these fields, and the junctors of a CRD repeat its schema. The cases of a creation compare them.
const uncompared =
  /stopSignal|jobTemplate\.metadata|Request\.spec\.extra|evictionResponders|schedulingGroup|Job\..*spec\.scheduling\.|podPreemptionPolicy|partitionTypeAttribute|skipNodeOperations|configSource|dataSourceRef\.namespace|^Lease\.spec\.(preferredHolder|strategy)|\.(not|(all|any|one)Of)\b/;

/** Values that are valid for most fields of a type. @type {import('./variants').Candidates} */
function plausible(schema, value) {
  if (schema.enum) return schema.enum;
  if (schema.format === 'date-time') return ['2026-02-03T04:05:06.000000Z'];
  if (schema.format === 'byte') return ['Yg=='];
  if (schema.format === 'int-or-string') return [2];
  if (schema.oneOf) return ['2'];
  if (schema.additionalProperties) return [{ ...value, other: '2' }];
  return { string: ['other'], integer: [2], boolean: [!value] }[schema.type] ?? [];
}

/** @type {(value: any) => boolean} */
const isMap = value => typeof value === 'object' && value !== null && !Array.isArray(value);

/** @type {(from: any, to: any) => any} */
function mergePatch(from, to) {
  if (!isMap(from) || !isMap(to)) return to ?? null;
  const names = [...new Set([...Object.keys(from), ...Object.keys(to)])].filter(name => !isDeepStrictEqual(from[name], to[name]));
  return Object.fromEntries(names.map(name => [name, mergePatch(from[name], to[name])]));
}

/** @type {(response: any) => any} */
function withoutStatus(response) {
  if (response.status >= 300) return response;
  const { status, ...object } = structuredClone(response.object);
  delete object.metadata.finalizers;
  object.metadata.managedFields = object.metadata.managedFields?.filter(entry => !entry.subresource && !/apiserver$/.test(entry.manager));
  return { ...response, text: JSON.stringify(object) };
}

/** One object on both servers. `live` has each server's latest version, and `written` all its versions. */
class Subject {
  live = [];
  written = [[], []];
  sent = 0;

  constructor(collection, manifest, found) {
    Object.assign(this, { collection, manifest, found, path: `${collection}/${manifest.metadata.name}` });
    this.isSelfWritten = selfWritten.includes(manifest.kind);
  }

  /** @type {(name: string, field: string, real: any, here: any, status?: number) => void} */
  expectSame(name, field, real, here, status) {
    if (real !== here) this.found.push({ where: `SECOND ${this.manifest.kind}${name}`, field, real: String(real), here: String(here), status });
  }

  /** `bodyOf` gets a server's live object. @type {(verb: string, path: string, bodyOf: (live: any) => any) => Promise<any[]>} */
  send(verb, path, bodyOf) {
    this.sent++;
    return Promise.all(servers.map((server, i) => send(server, { verb, path, body: JSON.stringify(bodyOf(this.live[i])) })));
  }

  /** Two refusals are equal, because the cases of a creation compare the causes. @type {(name: string, responses: any[]) => void} */
  compare(name, responses) {
    if (responses.every(response => response.status === 422)) return;
    for (const difference of compare(...(this.isSelfWritten ? responses.map(withoutStatus) : responses)))
      this.expectSame(name, ...difference, responses[1].status);
  }

  /** Returns whether the response has a new version. @type {(response: any, i: number) => boolean} */
  record({ status, object }, i) {
    if (status >= 300 || object.metadata.resourceVersion === this.live[i]?.metadata.resourceVersion) return false;
    this.written[i].push(object);
    this.live[i] = object;
    return true;
  }

  /** Returns whether a server has accepted it. @type {(name: string, verb: string, bodyOf: (live: any) => any, query?: string) => Promise<boolean>} */
  async write(name, verb, bodyOf, query = '') {
    const responses = await this.send(verb, this.path + query, bodyOf);
    this.compare(name, responses);
    const advanced = responses.map((response, i) => this.record(response, i));
    if (!this.isSelfWritten && responses[0].status === responses[1].status) this.expectSame(name, 'new revision', ...advanced);
    return responses.some(response => response.status < 300);
  }

  async create() {
    this.written = [[], []];
    for (const [i, response] of (await this.send('POST', this.collection, () => this.manifest)).entries()) {
      if (response.status !== 201) throw new Error(`${servers[i].url}${this.collection}: ${response.text}`);
      this.record(response, i);
    }
  }

  /** Returns the responses to the DELETE. @type {(path?: string) => Promise<any[]>} */
  async remove(path = this.path) {
    await this.send('MERGE', path, () => ({ metadata: { finalizers: this.isSelfWritten ? undefined : null } }));
    const responses = await this.send('DELETE', path, () => ({ gracePeriodSeconds: 0, propagationPolicy: 'Background' }));
    if (this.manifest.kind === 'Namespace') await this.send('PUT', `${path}/finalize`, () => ({ metadata: { name: path.split('/').pop() }, spec: {} }));
    await Promise.all(servers.map(server => repeat(server, { verb: 'GET', path }, 404)));
    return responses;
  }
}

/** @type {(subject: Subject) => Promise<void>} */
async function replace(subject) {
  const { manifest } = subject;
  const versioned = live => ({ ...manifest, metadata: { ...manifest.metadata, resourceVersion: live.metadata.resourceVersion } });
  await subject.write(' replaced by its manifest', 'PUT', () => manifest);
  if (!subject.isSelfWritten) {
    await subject.write(' replaced by its manifest with a version', 'PUT', versioned);
    await subject.write(' replaced by itself', 'PUT', live => live);
  }
  await subject.write(' applied', 'APPLY', () => manifest, '?fieldManager=applier');
  await subject.write(' applied again', 'APPLY', () => manifest, '?fieldManager=applier');
}

/** As `kubectl get -o yaml` and `kubectl create` make it. @type {(live: any, name: string, more?: any) => any} */
const copyOf = (live, name, more) => ({
  ...live,
  metadata: { ...live.metadata, name, resourceVersion: undefined, ...more },
});

/** @type {(subject: Subject) => Promise<void>} */
async function copy(subject) {
  const bodyOf = live => copyOf(live, 'copy', subject.isSelfWritten && { finalizers: undefined });
  subject.compare(' copied', await subject.send('POST', subject.collection, bodyOf));
  await subject.remove(`${subject.collection}/copy`);
}

/** @type {(subject: Subject) => Promise<void>} */
async function patchAtOnce(subject) {
  const patch = client => subject.send('MERGE', subject.path, () => ({ metadata: { labels: { [`client-${client}`]: 'a' } } }));
  const pairs = await Promise.all(Array.from({ length: 8 }, (_, client) => patch(client)));
  subject.expectSame(' patched at once', 'statuses', ...servers.map((_, i) => pairs.map(pair => pair[i].status).join(' ')));

  const revisionOf = response => Number(response.object.metadata?.resourceVersion ?? 0);
  for (const i of servers.keys()) for (const response of pairs.map(pair => pair[i]).sort((a, b) => revisionOf(a) - revisionOf(b))) subject.record(response, i);
  subject.compare(' patched at once', await subject.send('GET', subject.path, () => undefined));
}

/** The events of an object since its first version, until its deletion. @type {(server: any, subject: Subject, first: any) => Promise<any[]>} */
async function eventsOf(server, subject, { metadata }) {
  const query = `?watch=true&timeoutSeconds=20&fieldSelector=metadata.name=${metadata.name}&resourceVersion=${metadata.resourceVersion}`;
  const { text } = await send(server, { verb: 'GET', path: subject.collection + query, until: /"type":"(DELETED|ERROR)".*\n/ });
  return text
    .split('\n')
    .filter(Boolean)
    .map(line => JSON.parse(line));
}

/** Each version must arrive once, in order, and as its response had it. @type {(name: string, subject: Subject) => Promise<void>} */
async function removeAndCompareEvents(name, subject) {
  const firsts = subject.written.map(versions => versions[0]);
  const watches = subject.isSelfWritten ? [] : servers.map((server, i) => eventsOf(server, subject, firsts[i]));
  const responses = await subject.remove();
  if (name === '' && !subject.isSelfWritten) subject.compare(' deleted', responses);

  const summaries = (await Promise.all(watches)).map((events, i) => {
    const versions = subject.written[i].slice(1);
    const wrong = versions.findIndex((object, at) => !isDeepStrictEqual(events[at], { type: 'MODIFIED', object }));
    return wrong >= 0
      ? `another event for version ${wrong + 2}`
      : `each version, then ${events
          .slice(versions.length)
          .map(event => event.type)
          .join(' ')}`;
  });
  subject.expectSame(name, 'events', ...summaries);
}

/**
 * A merge patch for each field, and one that takes it back.
 * @type {(collection: string, original: any) => Promise<{at: string, name: string, change: any, back: any}[]>}
 */
async function fieldChanges(collection, original) {
  return [...(await variants(collection, original, plausible))]
    .filter(([, at]) => !identity.test(at))
    .map(([changed, at, what]) => ({
      at,
      name: `${at} = ${what}`,
      change: mergePatch(original, changed),
      back: mergePatch(changed, original),
    }));
}

/** Each change gets a new object, so that one difference causes no others. @type {(subject: Subject, only?: RegExp) => Promise<void>} */
async function changeEachField(subject, only) {
  await subject.create();
  const [original] = subject.live;
  for (const { at, name, change, back } of await fieldChanges(subject.collection, original)) {
    if (uncompared.test(subject.manifest.kind + at) || (only && !only.test(`SECOND ${subject.manifest.kind}${name}`))) continue;
    if (!(await subject.write(name, 'MERGE', () => change))) continue;

    await subject.write(`${name} and back`, 'MERGE', () => back);
    await removeAndCompareEvents(name, subject);
    await subject.create();
  }
  await subject.remove();
}

/**
 * Appends the differences to `found`, and returns the number of requests.
 * @type {(creation: {path: string, body: string}, only: RegExp | undefined, found: import('./client').Difference[]) => Promise<number>}
 */
async function secondWrites({ path, body }, only, found) {
  const manifest = JSON.parse(body);
  if (manifest.kind.endsWith('Review') || (only && !/SECOND/.test(only.source))) return 0;
  if (manifest.kind === 'Pod') manifest.spec.automountServiceAccountToken = false; // that volume has a random name
  if (manifest.kind === 'PersistentVolumeClaim') manifest.spec.storageClassName = 'c'; // only keelson has a default class

  const subject = new Subject(path, manifest, found);
  await subject.send('GET', path, () => undefined); // clients list before they watch, which fills a cache
  if (!only || only.test(`SECOND ${manifest.kind} `)) {
    await subject.create();
    for (const step of [replace, copy, patchAtOnce]) await step(subject);
    await removeAndCompareEvents('', subject);
  }
  await changeEachField(subject, only);
  return subject.sent;
}

module.exports = { secondWrites, fieldChanges, copyOf };
