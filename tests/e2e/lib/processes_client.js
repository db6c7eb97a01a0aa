// Clients of tests/e2e/api/processes.sh, which need to know the process behind each connection.
//   node processes_client.js STEP SERVER PKI FIRST_PID
//   node processes_client.js webhooks
// The administrator's certificate is in PKI. Other users have the token of their name.
const assert = require('node:assert');
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const http2 = require('node:http2');
const net = require('node:net');
const { setTimeout: pause } = require('node:timers/promises');

const [step, server, pki, first] = process.argv.slice(2);
const read = name => fs.readFileSync(`${pki}/${name}`);
const pids = first && [first, ...fs.readFileSync(`/proc/${first}/task/${first}/children`, 'utf8').trim().split(' ')];
const MAPS = '/api/v1/namespaces/default/configmaps';
const WAIT_MS = 20000 * Number(process.env.E2E_PATIENCE ?? 1);

async function until(what, condition, waitMs = WAIT_MS) {
  for (const end = Date.now() + waitMs; !(await condition()); await pause(50)) assert(Date.now() < end, `not in time: ${what}`);
}

function ask(session, path, { user, body } = {}) {
  const headers = { ':path': path, ':method': body ? 'POST' : 'GET', 'content-type': 'application/json' };
  const stream = session.request(user ? { ...headers, authorization: `Bearer ${user}` } : headers);
  stream.end(body && JSON.stringify(body));
  return new Promise((resolve, reject) => {
    let status;
    let text = '';
    stream.on('response', head => {
      status = head[':status'];
    });
    stream.on('data', bytes => {
      text += bytes;
    });
    stream.on('end', () => resolve({ status, text }));
    stream.on('error', reject);
  });
}

// Processes are killed, so a connection may fail.
const connect = credentials => http2.connect(server, { ca: read('ca.crt'), ...credentials }).on('error', () => {});

// One connection to each process, in the order of `pids`.
async function connectToAll(credentials) {
  const found = new Map();
  for (let i = 0; i < 200 && found.size < pids.length; i++) {
    const session = connect(credentials);
    await ask(session, '/livez');
    const { remoteAddress, remotePort, localPort } = session.socket;
    const enter = remoteAddress === '127.0.0.1' ? [] : ['nsenter', '-t', first, '-n'];
    const socket = execFileSync('env', [...enter, 'ss', '-Htnp', `sport = ${remotePort} and dport = ${localPort}`]);
    found.set(/pid=(\d+)/.exec(socket)[1], session);
  }
  return pids.map(pid => found.get(pid) ?? assert.fail(`no connection to process ${pid}`));
}
const asAdministrator = () => connectToAll({ cert: read('admin.crt'), key: read('admin.key') });

// Maps each series to its value. `totals` has those that must never go down.
async function scrape(session) {
  const { status, text } = await ask(session, '/metrics');
  assert.equal(status, 200);
  const values = new Map();
  const totals = new Map();
  let type;
  for (const line of text.trim().split('\n')) {
    if (line.startsWith('# TYPE ')) type = line.split(' ')[3];
    if (line.startsWith('#')) continue;
    const name = line.slice(0, line.lastIndexOf(' '));
    assert(!values.has(name), `a series twice: ${name}`);
    values.set(name, Number(line.slice(name.length)));
    if (type !== 'gauge') totals.set(name, values.get(name));
  }
  const sum = pattern => [...values].reduce((all, [name, value]) => all + (pattern.test(name) ? value : 0), 0);
  return { totals, sum };
}

async function metrics() {
  const all = await asAdministrator();
  const created = /^apiserver_request_total\{code="201".*resource="configmaps"/;
  let last = await scrape(all[0]);
  const check = async (session, unresponsive) => {
    await until(`${unresponsive} unresponsive processes`, async () => {
      const now = await scrape(session);
      for (const [name, value] of last.totals) assert(now.totals.get(name) >= value, `${name} fell from ${value} to ${now.totals.get(name)}`);
      last = now;
      return now.sum(/^apiserver_unresponsive_processes$/) === unresponsive;
    });
    assert.equal(last.sum(created), before + all.length, 'writes');
  };
  const before = last.sum(created);
  for (const [i, session] of all.entries()) {
    assert.equal((await ask(session, MAPS, { body: { metadata: { name: `m${i}` } } })).status, 201);
    assert.match((await ask(all[(i + 1) % all.length], MAPS)).text, new RegExp(`"m${i}"`), 'a list in another process');
    await once(session.request({ ':path': `${MAPS}?watch=1` }).resume(), 'response');
  }
  const objects = JSON.parse((await ask(all[0], '/api/v1/configmaps')).text).items.length;
  for (const session of all) {
    await check(session, 0);
    assert.equal(last.sum(/^apiserver_processes$/), all.length);
    assert.equal(last.sum(/^apiserver_longrunning_requests\{.*resource="configmaps",scope="namespace"/), all.length, 'watches');
    assert.equal(last.sum(/^apiserver_storage_objects\{resource="configmaps"/), objects, 'objects');
    assert.equal(last.sum(/^kubernetes_build_info/), 1);
  }
  process.kill(Number(pids[2]), 'SIGSTOP'); // it has served the last scrape
  await check(all[1], 1).finally(() => process.kill(Number(pids[2]), 'SIGCONT'));
  await check(all[0], 0);
}

// The level of the user `seated` rejects what it has no seat for. A webhook that never responds holds its writes.
async function seats() {
  const [administrators, all] = [await asAdministrator(), await connectToAll({})];
  const inLevel = async name => (await scrape(administrators[0])).sum(new RegExp(`^apiserver_flowcontrol_${name}\\{.*priority_level="seated"`));
  const write = session => ask(session, MAPS, { user: 'seated', body: { metadata: { generateName: 'held-', labels: { held: 'yes' } } } });
  const statusOf = async session => (await ask(session, `${MAPS}/m0`, { user: 'seated' })).status;
  await until('the level and the role', async () => (await statusOf(all[1])) === 200 && (await inLevel('dispatched_requests_total')) > 0);
  const limit = await inLevel('nominal_limit_seats');
  assert(limit > 1 && limit < 50, `${limit} seats`);
  for (let i = 0; i < limit; i++) write(all[1]).catch(() => {});
  await until('one connection has all seats', async () => (await inLevel('current_executing_seats')) === limit);
  for (const session of all) assert.equal(await statusOf(session), 429, 'a request beyond the seats');

  const before = await scrape(administrators[0]);
  process.kill(Number(pids[1]), 'SIGKILL');
  // The others serve new connections until their shutdown delay is over.
  await until("the killed process's seats are free", () =>
    statusOf(connect({})).then(
      status => status === 200,
      () => false,
    ),
  );
  const after = await scrape(connect({ cert: read('admin.crt'), key: read('admin.key') }));
  for (const [name, value] of before.totals) assert(after.totals.get(name) >= value, `${name} fell after the kill`);
  assert.equal(after.sum(/^apiserver_flowcontrol_current_executing_seats\{.*"seated"/), 0);
}

// A user may have half of 65 536 selector terms, beyond 8 for each watch.
async function shares() {
  const all = await connectToAll({});
  const selector = Array.from({ length: 8 + 1024 }, (_, i) => `k${i}`).join(',');
  const watch = session =>
    new Promise((resolve, reject) => {
      const stream = session.request({ ':path': `${MAPS}?watch=1&labelSelector=${selector}`, authorization: 'Bearer watcher' });
      stream
        .on('response', head => resolve(head[':status']))
        .on('error', reject)
        .resume();
    });
  for (let i = 0; i < 32; i++) assert.equal(await watch(all[2]), 200, `watch ${i} of one connection`);
  for (const session of all) assert.equal(await watch(session), 429, 'a watch beyond the share');
}

// The server may have 200 connections, and the kernel gives each process about 100 of these.
async function connections() {
  const { hostname, port } = new URL(server);
  let open = 300;
  for (let i = 0; i < 300; i++)
    net
      .connect(port, hostname)
      .on('error', () => {})
      .on('close', () => open--);
  await until('connections beyond the limit are closed', () => open < 200);
  assert(open > 150, `only ${open} are left`);
  await asAdministrator();
}

// Each process gets 20 writes of 40 KB at once.
async function audited() {
  const data = { text: 'x'.repeat(40000) };
  const writes = (await asAdministrator()).flatMap((session, p) =>
    Array.from({ length: 20 }, (_, i) => ask(session, MAPS, { body: { metadata: { name: `audited-${p}-${i}` }, data } })),
  );
  for (const { status } of await Promise.all(writes)) assert.equal(status, 201);
}

// An audit webhook that prints its batches, and an admission webhook that never responds.
function webhooks() {
  const print = async (request, response) => {
    const parts = [];
    for await (const part of request) parts.push(part);
    process.stdout.write(Buffer.concat(parts), () => response.end());
  };
  http.createServer(print).listen(9080, '127.0.0.1');
  net.createServer(socket => socket.on('error', () => {})).listen(9443, '127.0.0.1');
  return new Promise(() => {});
}

// These bodies cost the server far more than this client.
async function demand() {
  const session = connect({ cert: read('admin.crt'), key: read('admin.key') });
  const body = { metadata: { name: 'large' }, data: Object.fromEntries(Array.from({ length: 2000 }, (_, i) => [`k${i}`, ''])) };
  const text = JSON.stringify(body);
  const send = () =>
    session
      .request({ ':path': `${MAPS}?dryRun=All`, ':method': 'POST', 'content-type': 'application/yaml' })
      .on('end', send)
      .resume()
      .end(text);
  for (let i = 0; i < 32; i++) send();
  await until('a second process', async () => (await ask(session, '/metrics')).text.includes('\napiserver_processes 2'), 6 * WAIT_MS);
}

({ metrics, seats, shares, connections, audited, demand, webhooks })[step]().then(
  () => process.exit(0),
  error => {
    console.error(error.message);
    process.exit(1);
  },
);
