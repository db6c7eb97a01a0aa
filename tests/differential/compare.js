// Sends each request to a real kube-apiserver ($REAL) and to keelson ($OURS) and tells where the answers differ.
//
//   compare.js [PATTERN]     only cases with a line that the pattern matches
//
// A case is some requests, a line each, `[UNTIL STATUS] [USER] VERB PATH [BODY]`, that run in order; what they made is deleted after them. What
// takes a moment, such as a new definition, is asked UNTIL both give that status. In bodies ' stands for " and ` for '; <resourceVersion>, <uid> and
// <continue> are those of the last answer. Cases come from requests/*.txt, with a blank line between them, from $ROWS (what the unit tests' tables
// ask), from $MANIFESTS (a folder), and from the objects of requests/smallest.txt, broken in one place after the other.
//
// A difference is a line: its class, the request, ` | ` and what. accepted.txt has patterns of such lines, each with its reason below it.
const fs = require('fs'),
  path = require('path'),
  { isDeepStrictEqual } = require('util');
const { servers, request, send, sendUntil, read, unaccepted } = require('./client');
const only = process.argv[2] && new RegExp(process.argv[2]),
  { ROWS, MANIFESTS } = process.env;

// What must differ: times, uids, versions, and what was drawn or allocated.
const drawn = new Set(['uid', 'resourceVersion', 'continue', 'managedFields', 'clusterIP', 'clusterIPs', 'nodePort', 'healthCheckNodePort']);
function plain(text) {
  const same = text
    .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, 'TIME')
    .replace(/[0-9a-f]{8}-[0-9a-f-]{27}/g, 'UID')
    .replace(/(kube-api-access|"generated)-\w{5}/g, '$1')
    .replace(/0xc\w{9}/g, 'POINTER')
    .replace(/\b10\.96\.\d+\.\d+/g, 'ADDRESS')
    .replace(/"(\d+m)?\d+s"/g, '"AGE"')
    .replace(/\\"resourceVersion\\":\\"\d+\\"/g, '');
  const named = o => o.name || o.resource || '';
  const parse = one =>
    JSON.parse(one, (k, v) =>
      drawn.has(k) ? undefined : k === 'resources' && Array.isArray(v) && v.every(o => o.verbs) ? v.sort((a, b) => (named(a) < named(b) ? -1 : 1)) : v,
    );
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

const short = v => (v === undefined ? '(absent)' : JSON.stringify(v)).replace(/(.{300}).+/s, '$1…');
function* different(a, b, at = '') {
  // where two values differ
  if (isDeepStrictEqual(a, b)) return;
  const inside =
    a && b && typeof a === 'object' && typeof b === 'object' && Array.isArray(a) === Array.isArray(b) && (!Array.isArray(a) || a.length === b.length);
  if (!inside) yield `${at}: real ${short(a)}, here ${short(b)}`;
  else for (const k of new Set([...Object.keys(a), ...Object.keys(b)])) yield* different(a[k], b[k], Array.isArray(a) ? `${at}[${k}]` : `${at}.${k}`);
}

function* compare(real, ours) {
  if (real.status !== ours.status) return yield `STATUS real ${real.status}, here ${ours.status}: ${short((real.status < 400 ? ours : real).object.message)}`;
  const [a, b] = [plain(real.text), plain(ours.text)];
  const causes = (o, what) => [...new Set(((o.details || {}).causes || []).map(what))].sort(); // in any order, and once
  const fields = o => causes(o, c => `${c.reason} ${c.field}`);
  const texts = o => (causes(o, String).length === 0 ? o : { details: { ...o.details, causes: causes(o, c => `${c.field}: ${c.message}`) } });
  if (a.status !== 'Failure' || b.status !== 'Failure') for (const d of different(a, b)) yield `OBJECT ${d}`;
  else if (a.reason !== b.reason || !isDeepStrictEqual(fields(a), fields(b)))
    yield `${fields(a).some(f => fields(b).includes(f)) ? 'FURTHER' : 'CAUSES'} real ${a.reason} ${fields(a).join(', ')}, here ${b.reason} ${fields(b).join(', ')}`;
  else for (const d of different(texts(a), texts(b))) yield `TEXT ${d}`;
  if (real.warnings !== ours.warnings) yield `WARNING real ${short(real.warnings)}, here ${short(ours.warnings)}`;
  if (real.type !== ours.type) yield `TYPE real ${real.type}, here ${ours.type}`;
}

const found = [];
let sent = 0;
async function run(lines) {
  // a case: [line, what it is called]…
  const made = [],
    last = servers.map(() => ({}));
  for (const [line, name = line] of lines) {
    const r = request(line),
      fill = (i, text) => text.replace(/<(resourceVersion|uid|continue)>/g, (_, what) => last[i][what]);
    const answers = await Promise.all(servers.map((s, i) => sendUntil(s, { ...r, path: fill(i, r.path), body: fill(i, r.body) }, r.wanted)));
    for (const what of compare(...answers)) found.push(what.replace(' ', ` ${name} | `));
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
  for (const bad of tempting[s.type]) if (!isDeepStrictEqual(bad, value) && !(s.properties && bad['a b'])) yield [bad, '', short(bad).slice(0, 12)];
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

/**
 * Compares the enum of each field that both servers publish, and each default that Kubernetes publishes.
 * @returns {Promise<void>}
 */
async function compareSchemas() {
  const paths = Object.keys((await send(servers[1], { verb: 'GET', path: '/openapi/v3' })).object.paths);
  const [real, ours] = await Promise.all(
    servers.map(async s => {
      const documents = await Promise.all(paths.map(p => send(s, { verb: 'GET', path: `/openapi/v3/${p}` })));
      return Object.assign({}, ...documents.map(d => d.object.components?.schemas));
    }),
  );
  /** @type {(field: any) => string} */
  const values = field => JSON.stringify((field.items || field.additionalProperties || field).enum?.slice().sort()) || '(absent)';
  for (const [type, schema] of Object.entries(real))
    for (const [name, field] of Object.entries(schema.properties || {})) {
      const own = ours[type]?.properties?.[name];
      if (own && values(field) !== values(own)) found.push(`ENUM ${type}.${name} | real ${values(field)}, here ${values(own)}`);
      if (own && field.default !== undefined && !isDeepStrictEqual(field.default, own.default))
        found.push(`DEFAULT ${type}.${name} | real ${short(field.default)}, here ${short(own.default)}`);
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

  const { open, unused } = unaccepted('accepted.txt', found),
    idle = only || MANIFESTS ? [] : unused;
  console.log(open.join('\n'));
  for (const text of idle) console.log(`UNUSED ${text}: nothing differs so; take it out of accepted.txt`);
  console.log(
    `${sent} requests in ${Math.round((Date.now() - began) / 1000)} s, ${found.length - open.length} accepted differences, ${open.length} others, ${idle.length} unused rows`,
  );
  process.exit(open.length + idle.length === 0 ? 0 : 1);
}
main();
