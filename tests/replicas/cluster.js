// The processes of the cases: a store, the API servers A, B and C, and one of an earlier release. B reaches the store through `link`.
// There are no controllers: the cases write what those would, at the moment that they choose.
const { execFile, spawn } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const http = require('http');
const { setTimeout: pause } = require('timers/promises');
const { promisify } = require('util');
const { StoreLink } = require('../support/store_link');

const { BIN, OLD_BIN, WORK, PORT = 24000, E2E_PATIENCE = 1 } = process.env;
const TIMEOUT_MS = 30000 * E2E_PATIENCE;
const at = n => `127.0.0.1:${Number(PORT) + n}`;
const [PEER, STORE, LINK, WEBHOOK] = [0, 1, 2, 3].map(at);

const children = new Set();
process.on('exit', () => children.forEach(child => child.kill('SIGKILL')));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

function launch(name, program, flags) {
  const log = fs.openSync(`${WORK}/${name}.log`, 'a');
  const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  const child = spawn(program, words, { stdio: ['ignore', log, log] });
  fs.closeSync(log);
  children.add(child);
  return child.on('exit', (code, signal) => {
    if (children.has(child)) throw new Error(`${name} has exited with ${signal ?? code}`);
  });
}

async function until(what, condition) {
  for (const end = Date.now() + TIMEOUT_MS; !(await condition()); await pause(10)) if (Date.now() > end) throw new Error(`setup: timeout until ${what}`);
}

class ApiServer {
  constructor(name, bin, address, store) {
    Object.assign(this, { name, bin, address, store });
  }

  // Returns as soon as the server listens.
  async start() {
    this.agent = new http.Agent({ keepAlive: true });
    this.child = launch(this.name, `${this.bin}/apiserver`, {
      listen: this.address,
      store: this.store,
      'token-auth-file': `${WORK}/tokens`,
      'service-account-key-file': `${WORK}/accounts.key`,
    });
    await until(`${this.name} listens`, () => this.send('GET', '/livez/ping').catch(() => false));
  }

  ready() {
    return until(`${this.name} is ready`, async () => (await this.send('GET', '/readyz')).status === 200);
  }

  async stop() {
    children.delete(this.child);
    this.child.kill('SIGKILL');
    await once(this.child, 'exit');
  }

  // A watch is read up to its first bookmark.
  async send(method, path, body, token = 'admin') {
    const data = body ? JSON.stringify(body) : '';
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': type, 'Content-Length': Buffer.byteLength(data) };
    const request = http.request(`http://${this.address}${path}`, { method, headers, agent: this.agent, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const response = await new Promise((resolve, reject) => request.on('response', resolve).on('error', reject).end(data));
    let text = '';
    for await (const part of response) {
      text += part;
      if (text.includes('"BOOKMARK"')) break;
    }
    const isObject = text.startsWith('{') && !path.includes('watch=');
    return { status: response.statusCode, text, object: isObject ? JSON.parse(text) : {} };
  }

  async must(method, path, body) {
    const { status, text, object } = await this.send(method, path, body);
    if (status >= 300) throw new Error(`setup: ${method} ${path} on ${this.name}: ${status} ${text}`);
    return object;
  }
}

const link = new StoreLink(LINK, STORE);
const A = new ApiServer('A', BIN, at(4), STORE);
const B = new ApiServer('B', BIN, at(5), LINK);
const C = new ApiServer('C', BIN, at(6), STORE);
const released = new ApiServer('released', OLD_BIN, at(7), STORE);

async function rsctl(words, input) {
  const result = promisify(execFile)(`${BIN}/rsctl`, ['--endpoints', STORE, ...words]);
  result.child.stdin.end(input);
  return (await result).stdout;
}

async function start() {
  const id = '00000000000000a1';
  launch('raftstore', `${BIN}/raftstore`, {
    data: `${WORK}/store`,
    'member-id': id,
    'cluster-id': id + id,
    members: `${id}=${PEER}`,
    clients: `${id}=${STORE}`,
    'listen-peer': PEER,
    'listen-client': STORE,
  });
  for (const server of [A, B, C]) {
    await server.start();
    await server.ready();
  }
}

async function heal() {
  link.open();
  await B.ready();
}

// B misses two changes and the store compacts them, so all of B's caches must list again.
async function compactBehindB() {
  link.cut();
  const change = () => A.must('POST', '/api/v1/namespaces/default/configmaps', { metadata: { generateName: 'missed-' } });
  await change();
  await rsctl(['compact', (await change()).metadata.resourceVersion]);
  link.open();
}

async function restartBWithStalledStore() {
  await B.stop();
  link.stall();
  await B.start();
}

module.exports = { A, B, C, released, link, WEBHOOK, rsctl, until, start, heal, compactBehindB, restartBWithStalledStore };
