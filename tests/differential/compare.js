// Sends each request to a real kube-apiserver ($REAL) and to keelson ($OURS) and tells where the answers differ.
//
//   compare.js [PATTERN]     only cases with a line that the pattern matches
//
// A case is some requests, a line each, `[UNTIL STATUS] [USER] VERB PATH [BODY]`, that run in order; what they made is deleted after them. What
// takes a moment, such as a new definition, is asked UNTIL kube-apiserver gives that status. In bodies ' stands for " and ` for '; <resourceVersion>, <uid> and
// <continue> are those of the last answer. Cases come from requests/*.txt, with a blank line between them, from $ROWS (what the unit tests' tables
// ask), from $MANIFESTS (a folder), and from the objects of requests/smallest.txt, broken in one place after the other.
//
// accepted.txt lists the known differences, in the form that client.js describes.
const { createHash } = require('crypto');
const fs = require('fs'),
  path = require('path'),
  { isDeepStrictEqual } = require('util');
const { servers, request, send, sendUntil, read, permissions, Accepted, finish } = require('./client');
const only = process.argv[2] && new RegExp(process.argv[2]),
  { ROWS, MANIFESTS } = process.env;

// What must differ: times, uids, versions, and what was drawn or allocated.
const drawn = new Set(['uid', 'resourceVersion', 'continue', 'clusterIP', 'clusterIPs', 'nodePort', 'healthCheckNodePort']);

// A list without an order as an object. A repeated key stays visible.
function keyed(list, keyOf, contentOf = item => item) {
  const all = {};
  for (const item of list) all[keyOf(item) in all ? `${keyOf(item)} again` : keyOf(item)] = contentOf(item);
  return all;
}

function comparable(key, value) {
  if (drawn.has(key)) return undefined;
  if (!Array.isArray(value) || value.length === 0) return value;
  if (key === 'managedFields')
    return keyed(
      value,
      e => [e.manager.replace(/^\w+-(?=apiserver$)/, ''), e.operation, e.apiVersion, e.subresource].filter(Boolean).join('/'),
      ({ manager, fieldsType, fieldsV1 }) => ({ manager, fieldsType, ...fieldsV1 }),
    );
  if (/^(sub)?resources$/.test(key) && value.every(o => o.verbs)) return keyed(value, o => o.name ?? o.resource ?? o.subresource);
  if (value.every(o => o?.versions)) return keyed(value, group => group.name ?? group.metadata.name ?? 'core');
  if (key === 'rows' && value.length > 20) return keyed(value, row => row.cells[0]); // built-in objects, of which keelson has more
  if (key === 'versions' && value.every(o => o?.version)) return { order: value.map(o => o.version), ...keyed(value, o => o.version) };
  if (key === 'columnDefinitions') return value.map(({ description, ...column }) => column); // keelson has its own words
  if (key === 'paths' && typeof value[0] === 'string') return keyed(value, String, () => true);
  if (/[rR]ules$/.test(key) && value.every(o => o?.verbs) && this.incomplete !== undefined)
    return keyed([...new Set(permissions({ rules: value }))], String, () => true);
  if (key === 'rules' && this.metadata?.name?.startsWith('system:')) return keyed([...new Set(permissions(this))], String, () => true);
  return value;
}

function plain(text) {
  const same = text
    .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, 'TIME')
    .replace(/[0-9a-f]{8}-[0-9a-f-]{27}/g, 'UID')
    .replace(/(kube-api-access|"generated)-\w{5}/g, '$1')
    .replace(/\?hash=\w+/g, '?hash')
    .replace(/(?<=current: |in record \(|resourceVersion: ")\d+/g, 'REVISION')
    .replace(/0xc\w{9}/g, 'POINTER')
    .replace(/\b10\.96\.\d+\.\d+/g, 'ADDRESS')
    .replace(/"(\d+m)?\d+s"/g, '"AGE"')
    .replace(/("cells":\[[^\]]*)"\d+m"/g, '$1"AGE"') // a whole minute; elsewhere that is a quantity
    .replace(/\\"resourceVersion\\":\\"\d+\\"/g, '');
  const parse = one => JSON.parse(one, comparable);
  try {
    return parse(same);
  } catch {
    /* a watch: a line an event */
  }
  try {
    return same.trim().split('\n').map(parse);
  } catch {
    return same;
  }
}

// A long text ends in a digest of the whole, so that an entry of accepted.txt still fits only one value.
function abbreviated(text) {
  const line = text.replace(/(.)\1{19,}/g, (run, letter) => `<${run.length}${letter}>`).replaceAll('\n', '\\n');
  return line.length <= 160 || process.env.VERBOSE ? line : `${line.slice(0, 120)}…#${createHash('sha256').update(line).digest('hex').slice(0, 6)}`;
}
const short = v => (v === undefined ? '(absent)' : abbreviated(JSON.stringify(v)));

// Two messages, with … in place of the clauses that both begin or end with.
function differingClauses(...texts) {
  if (texts.includes('')) return texts.map(text => abbreviated(text) || '(absent)');
  const [a, b] = texts.map(text => text.split(/(?<=[:,] |\n)/));
  const most = Math.min(a.length, b.length) - 1;
  let head = 0;
  let tail = 0;
  while (head < most && a[head] === b[head]) head++;
  while (head + tail < most && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  return [a, b].map(clauses => abbreviated(`${head ? '…' : ''}${clauses.slice(head, clauses.length - tail).join('')}${tail ? '…' : ''}`));
}

// Yields [field, real, here] for each place where two values differ.
function* different(a, b, at = '') {
  if (isDeepStrictEqual(a, b)) return;
  const inside =
    a && b && typeof a === 'object' && typeof b === 'object' && Array.isArray(a) === Array.isArray(b) && (!Array.isArray(a) || a.length === b.length);
  if (!inside) yield [at || 'body', short(a), short(b)];
  else for (const k of new Set([...Object.keys(a), ...Object.keys(b)])) yield* different(a[k], b[k], Array.isArray(a) ? `${at}[${k}]` : `${at}.${k}`);
}

function* differentTexts(field, real, ours) {
  const beyond = (a, b) =>
    [...new Set(a)]
      .filter(text => !b.includes(text))
      .sort()
      .join(' + ');
  const texts = [beyond(real, ours), beyond(ours, real)];
  if (texts.some(Boolean)) yield [field, ...differingClauses(...texts)];
}

// Reduces Go's notation to what does not depend on Kubernetes' internal types: a field's path without the names of structs, and STRUCT
// for a printed object. The patched object in a message, and a diff after one, are such prints too.
function withoutGo(message = '') {
  const jsonPath = field => field.replace(/(^|\.)[A-Z]\w*/g, '');
  return message
    .replace(/Go struct field (\S+) of type \S+/, (_, field) => jsonPath(field))
    .replace(/(?<=Go value of type struct) \{.*?\}/, '')
    .replace(/^((?:Invalid|Duplicate|Unsupported) value: )(?:\{.*?\}|\[\{.*?\}\]|"\{.*\}")(?=: |$)/, '$1STRUCT')
    .replace(/\n(@@|[-+]) .*/s, '\nDIFF');
}

// A cause's reason is printed only if its message does not imply it.
const CAUSE_TEXTS = {
  FieldValueRequired: 'Required value',
  FieldValueInvalid: 'Invalid value',
  FieldValueNotSupported: 'Unsupported value',
  FieldValueDuplicate: 'Duplicate value',
  FieldValueForbidden: 'Forbidden',
  FieldValueTooLong: 'Too long',
  FieldValueTooMany: 'Too many',
  FieldValueNotFound: 'Not found',
};

// Causes have no order. A message that lists them is compared up to that list.
function* differentFailures(...both) {
  const causes = both.map(status => status.details?.causes ?? []);
  const describe = ({ reason, message }) => `${withoutGo(message)}${message?.startsWith(CAUSE_TEXTS[reason]) ? '' : ` (${reason})`}`;
  for (const field of new Set(causes.flat().map(cause => cause.field)))
    yield* differentTexts(`cause ${abbreviated(field ?? '')}`, ...causes.map(list => list.filter(cause => cause.field === field).map(describe)));
  yield* differentTexts(
    '.message',
    ...both.map(({ message }, i) => [withoutGo(causes[i].length > 0 ? message.replace(/(?<= is invalid): .*/s, '') : message)]),
  );
  yield* different(...both.map(status => ({ ...status, message: undefined, details: { ...status.details, causes: undefined } })));
}

function* compare(real, ours) {
  // With two different statuses, the fields or the message say why one server has refused.
  const why = ({ object }) => [...new Set(object.details?.causes?.map(cause => cause.field))].sort().join(' ') || withoutGo(object.message).split(': ').pop();
  if (real.status !== ours.status) return yield ['status', ...[real, ours].map(response => abbreviated(`${response.status} ${why(response)}`.trim()))];
  const [a, b] = [plain(real.text), plain(ours.text)];
  yield* a.status === 'Failure' && b.status === 'Failure' ? differentFailures(a, b) : different(a, b);
  const warnings = response => (response.warnings ?? '').split(/(?:^|, )299 - /).filter(Boolean);
  yield* differentTexts('warning', warnings(real), warnings(ours));
  yield* different(real.type, ours.type, 'Content-Type');
}

const found = [];
let sent = 0;
async function run(lines) {
  // a case: [line, what it is called]…
  const made = [],
    last = servers.map(() => ({}));
  let followsCrd = false; // keelson establishes a CRD after its response. All else must apply at once.
  for (const [line, name = line] of lines) {
    const r = request(line),
      fill = (i, text) => text.replace(/<(resourceVersion|uid|continue)>/g, (_, what) => last[i][what]);
    const wantedOf = server => (server.url === process.env.REAL || followsCrd ? r.wanted : 0);
    const answers = await Promise.all(servers.map((s, i) => sendUntil(s, { ...r, path: fill(i, r.path), body: fill(i, r.body) }, wantedOf(s))));
    followsCrd = r.verb !== 'GET' && r.path.includes('/customresourcedefinitions');
    for (const [field, real, here] of compare(...answers)) found.push({ where: name, field, real, here, status: answers[1].status });
    answers.forEach(({ object }, i) => {
      last[i] = object.metadata || {};
    });
    if (['POST', 'YAML'].includes(r.verb) && !r.path.includes('dryRun')) made.unshift([r.path.split('?')[0], answers]);
    sent++;
  }
  for (const [where, answers] of made)
    for (const [i, s] of servers.entries()) {
      const one = `${where}/${(answers[i].object.metadata || {}).name}`;
      if (answers[i].status !== 201) continue;
      await send(s, { verb: 'DELETE', path: one, body: '{"gracePeriodSeconds":0,"propagationPolicy":"Background"}' });
      await send(s, { verb: 'MERGE', path: one, body: '{"metadata":{"finalizers":null}}' });
      if (where.endsWith('/namespaces'))
        await send(s, { verb: 'PUT', path: `${one}/finalize`, body: JSON.stringify({ metadata: { name: path.basename(one) }, spec: {} }) });
    }
}

// --- objects broken in one place: every field that the published schema knows, with what its type makes tempting ---

const tempting = {
  string: ['', 'A_b c', 'x'.repeat(300), 7],
  integer: [-1, 0, 70000, 3000000000, 'x'],
  number: [-1, 'x'],
  boolean: [true, false, 'x'],
  array: [[], [{}], {}],
  object: [{}, 'x', { 'a b': 'c' }],
  undefined: ['', 'A_b c', -1, 70000, {}],
};
const skipped = ['apiVersion', 'kind', 'managedFields', 'resourceVersion', 'status', 'creationTimestamp', 'deletionTimestamp'];
function* broken(all, schema, value, absent = 0) {
  // [value with one mistake, where, which]; absent: how many objects around it were not there
  const one = schema.allOf ? schema.allOf[0] : schema,
    s = one.$ref ? all[one.$ref.split('/').pop()] : one;
  for (const bad of tempting[s.type]) if (!isDeepStrictEqual(bad, value) && !(s.properties && bad['a b'])) yield [bad, '', JSON.stringify(bad).slice(0, 12)];
  if (absent > 2) return;
  for (const [name, inner] of Object.entries(s.properties || {})) {
    const { [name]: own, ...rest } = value || {};
    if (skipped.includes(name) || (name === 'template' && !own) || (/^(not|(all|any|one)Of)$/.test(name) && absent > 0)) continue;
    if (own !== undefined) yield [rest, `.${name}`, 'dropped'];
    if (name === 'template') continue; // pods have it all
    for (const [v, where, what] of broken(all, inner, own, own === undefined ? absent + 1 : absent)) yield [{ ...value, [name]: v }, `.${name}${where}`, what];
  }
  if (s.items && (value === undefined || value.length > 0)) {
    const [first, ...rest] = value || [];
    for (const [v, where, what] of broken(all, s.items, first, absent)) yield [[v, ...rest], `[0]${where}`, what];
    if (value) yield [[first, ...value], '[0]', 'twice'];
  }
}

async function* breakAll(lines) {
  for (const line of lines) {
    const { path: where, body } = request(line),
      object = JSON.parse(body);
    if (object.kind.endsWith('Review')) continue; // a question, which nobody stores
    const [, version, , group = ''] = where.match(/^\/(apis?\/(([^/]+)\/)?v\d+)/);
    const all = (await send(servers[0], { verb: 'GET', path: `/openapi/v3/${version}` })).object.components.schemas;
    const schema = Object.values(all).find(s => (s['x-kubernetes-group-version-kind'] || []).some(k => k.kind === object.kind && k.group === group));
    for (const [v, at, what] of broken(all, schema, object))
      yield [[`POST ${where}?dryRun=All ${JSON.stringify(v).replace(/'/g, '`')}`, `${object.kind}${at} = ${what}`]];
  }
}

// --- the published schemas ---

/** @type {(server: any, paths: string[]) => Promise<Record<string, any>>} */
async function definitionsOf(server, paths) {
  const documents = await Promise.all(paths.map(p => send(server, { verb: 'GET', path: p })));
  return Object.assign({}, ...documents.map(d => d.object.definitions ?? d.object.components?.schemas));
}

/** Such as "array of string/byte", or the name of a definition. @type {(schema: any) => string} */
function typeOf(schema) {
  if (!schema) return '(absent)';
  if (schema.$ref) return schema.$ref.split('/').pop();
  if (schema.allOf || schema.oneOf) return (schema.allOf ?? schema.oneOf).map(typeOf).sort().join(' or ');

  const element = schema.items ?? schema.additionalProperties;
  return [schema.type ?? 'any', schema.format && `/${schema.format}`, element && ` of ${typeOf(element)}`].join('');
}

/** A definition of several groups has only its kind. @type {(schema: any) => string} */
function kindOf(schema) {
  const [first, ...others] = schema['x-kubernetes-group-version-kind'] ?? [];
  if (!first) return '(absent)';
  return others.length > 0 ? first.kind : `${first.group}/${first.version}/${first.kind}`;
}

/** @type {(field: any) => string} */
const enumOf = field => JSON.stringify((field.items || field.additionalProperties || field).enum?.slice().sort()) || '(absent)';

/** @type {(where: string, real: any, own: any, hasValues: boolean) => void} */
function compareSchema(where, real, own, hasValues) {
  const aspects = { type: typeOf, ...(own && { kind: kindOf }), ...(own && hasValues && { enum: enumOf }) };
  for (const [field, of] of Object.entries(aspects)) if (of(real) !== of(own)) found.push({ where, field, real: of(real), here: of(own) });
  if (!own) return;

  if (real.default !== undefined && !isDeepStrictEqual(real.default, own.default))
    found.push({ where, field: 'default', real: short(real.default), here: short(own.default) });
  for (const [name, field] of Object.entries(real.properties ?? {})) compareSchema(`${where}.${name}`, field, own.properties?.[name], hasValues);
}

/**
 * Compares each definition and field of Kubernetes' two documents: its type and kind, and in version 3 its enum and default.
 * @returns {Promise<void>}
 */
async function compareSchemas() {
  const v3 = Object.keys((await send(servers[1], { verb: 'GET', path: '/openapi/v3' })).object.paths).map(p => `/openapi/v3/${p}`);
  for (const paths of [['/openapi/v2'], v3]) {
    const [real, ours] = await Promise.all(servers.map(s => definitionsOf(s, paths)));
    if (Object.keys(real).length === 0) throw new Error(`kube-apiserver has no definitions in ${paths[0]}`);
    for (const [name, schema] of Object.entries(real)) compareSchema(`SCHEMA ${name.split('.').pop()}`, schema, ours[name], paths === v3);
  }
}

// --- manifests: definitions are made and stay, since others need them; all else is only tried, in the namespace `default` ---

async function manifests(folder) {
  // [definitions, others], as cases
  const files = fs
    .readdirSync(folder, { recursive: true })
    .map(f => path.join(folder, f))
    .filter(f => /\.(ya?ml|json)$/.test(f) && fs.existsSync(f))
    .sort();
  const named = (text, field) => (text.match(new RegExp(`^${field}: *["']?([\\w./-]+)`, 'm')) || [])[1];
  const documents = files.flatMap(f =>
    fs
      .readFileSync(f, 'utf8')
      .split(/^---.*$/m)
      .map((text, i) => ({ text, name: `${path.relative(folder, f)}#${i}`, kind: named(text, 'kind'), version: named(text, 'apiVersion') })),
  );
  const definitions = documents
    .filter(d => d.kind === 'CustomResourceDefinition')
    .map(d => [[`KEEP /apis/${d.version}/customresourcedefinitions ${d.text}`, d.name]]);
  const places = new Map();
  return [
    definitions,
    (async function* others() {
      for (const d of documents.filter(d => d.kind && d.version && d.kind !== 'CustomResourceDefinition')) {
        const root = `/${d.version.includes('/') ? 'apis' : 'api'}/${d.version}`;
        if (!places.has(root)) places.set(root, (await send(servers[0], { verb: 'GET', path: root })).object.resources || []);
        const resource = places.get(root).find(r => r.kind === d.kind && !r.name.includes('/'));
        if (resource)
          yield [
            [`YAML ${root}${resource.namespaced ? '/namespaces/default' : ''}/${resource.name}?dryRun=All ${d.text.replace(/^  namespace:.*\n/m, '')}`, d.name],
          ];
      }
    })(),
  ];
}

async function established(server) {
  // all definitions are served, or never will be; not for longer than two minutes
  const end = Date.now() + 120000;
  const settled = d => ((d.status || {}).conditions || []).some(c => c.type === 'Established' || c.status === 'False');
  while (
    Date.now() < end &&
    !(await send(server, { verb: 'GET', path: '/apis/apiextensions.k8s.io/v1/customresourcedefinitions' })).object.items.every(settled)
  )
    await new Promise(resolve => {
      setTimeout(resolve, 100);
    });
}

// --- all cases, some at a time where they store nothing ---

async function main() {
  const run1 = async (cases, atOnce = 1) => {
    const source = cases[Symbol.asyncIterator] ? cases[Symbol.asyncIterator]() : cases[Symbol.iterator]();
    await Promise.all(
      Array.from({ length: atOnce }, async () => {
        for (let next = await source.next(); !next.done; next = await source.next())
          if (!only || next.value.some(([line, name = line]) => only.test(name))) await run(next.value);
      }),
    );
  };
  for (const s of servers) await send(s, { verb: 'POST', path: '/api/v1/namespaces/default/serviceaccounts', body: '{"metadata":{"name":"default"}}' });
  const began = Date.now();
  if (!only || only.test('/openapi/v3')) await compareSchemas();
  if (MANIFESTS) {
    const [definitions, others] = await manifests(MANIFESTS);
    await run1(definitions);
    await Promise.all(servers.map(established));
    await run1(others, 8);
  }
  for (const file of fs.readdirSync(path.join(__dirname, 'requests'))) await run1(read(`requests/${file}`).map(lines => lines.map(l => [l])));
  await run1(
    fs
      .readFileSync(ROWS, 'utf8')
      .trim()
      .split('\n')
      .map(line => [[line, `RULE ${line}`]]),
    8,
  );
  await run1(breakAll(read('requests/smallest.txt').flat()), 12);

  const { open, failures } = new Accepted('accepted.txt').verdict(found, { isWholeRun: !only && !MANIFESTS });
  const totals = `${found.length - open.length} accepted differences, ${open.length} others, ${failures.length - open.length} unused entries`;
  finish(failures, `${sent} requests in ${Math.round((Date.now() - began) / 1000)} s, ${totals}`);
}
main();
