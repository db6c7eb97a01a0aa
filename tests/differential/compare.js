// Sends each request to a real kube-apiserver ($REAL) and to keelson ($OURS) and tells where the answers differ.
//
//   compare.js [PATTERN]     only cases with a line that the pattern matches
//
// A case is some requests, a line each, `[UNTIL STATUS] [USER] VERB PATH [BODY]`, that run in order; what they made is deleted after them. What
// takes a moment, such as a new definition, is asked UNTIL kube-apiserver gives that status. In bodies ' stands for " and ` for '; <resourceVersion>, <uid> and
// <continue> are those of the last answer. Cases come from requests/*.txt, with a blank line between them, from $ROWS (what the unit tests' tables
// ask), from $MANIFESTS (a folder), and from the objects of requests/smallest.txt, broken in one place after the other.
// schemas.js and second_writes.js add their own cases.
//
// accepted.txt lists the known differences, in the form that client.js describes.
const fs = require('fs'),
  path = require('path');
const { servers, request, send, sendUntil, read, Accepted, finish } = require('./client');
const { compare } = require('./responses');
const { compareSchemas } = require('./schemas');
const { secondWrites } = require('./second_writes');
const { variants } = require('./variants');
const only = process.argv[2] && new RegExp(process.argv[2]),
  { ROWS, MANIFESTS } = process.env;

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
const mistakes = schema => tempting[schema.type].filter(bad => !(schema.properties && bad['a b']));

async function* breakAll(lines) {
  for (const line of lines) {
    const { path: where, body } = request(line),
      object = JSON.parse(body);
    if (object.kind.endsWith('Review')) continue; // a question, which nobody stores
    for (const [v, at, what] of await variants(where, object, mistakes))
      yield [[`POST ${where}?dryRun=All ${JSON.stringify(v).replace(/'/g, '`')}`, `${object.kind}${at} = ${what}`]];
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
  if (!only || only.test('/openapi/v3')) found.push(...(await compareSchemas()));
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
  const smallest = read('requests/smallest.txt').flat();
  await run1(breakAll(smallest), 12);
  for (const line of smallest) sent += await secondWrites(request(line), only, found);

  const { open, failures } = new Accepted('accepted.txt').verdict(found, { isWholeRun: !only && !MANIFESTS });
  const totals = `${found.length - open.length} accepted differences, ${open.length} others, ${failures.length - open.length} unused entries`;
  finish(failures, `${sent} requests in ${Math.round((Date.now() - began) / 1000)} s, ${totals}`);
}
main();
