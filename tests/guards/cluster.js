// What the checks share: clients of the cluster under test, verdicts, and waiting for conditions.
'use strict';
const { execFileSync } = require('child_process');
const fs = require('fs'),
  https = require('https');

const { WORK: work, CLUSTER_DIR: directory } = process.env;
const patience = Number(process.env.E2E_PATIENCE || 1);
// A file in /proc can also vanish while it is read.
function read(file) {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return '';
    throw error;
  }
}
const addressOf = name => JSON.parse(read(`${directory}/cluster.json`)).members.find(m => m.name === name).address;
const pidOf = program => parseInt(read(`${directory}/pids/${program}`), 10); // such as master-1.apiserver
const master = addressOf('master-1'),
  ca = read(`${directory}/pki/ca.crt`);
const RBAC = '/apis/rbac.authorization.k8s.io/v1',
  IMAGE = 'keelson/demo:1';

const holds = observed => ({ verdict: 'holds', observed });
const broken = observed => ({ verdict: 'broken', observed });
const unexpected = response => new Error(`${response.request}: ${response.status} ${response.text}`);
function expect(response, ...statuses) {
  if (!statuses.includes(response.status)) throw unexpected(response);
  return response;
}
const byStatus = (response, right, wrong) => (expect(response, right, wrong).status === right ? holds : broken)(`status ${response.status}`);

const sleep = ms =>
  new Promise(resolve => {
    setTimeout(resolve, ms);
  });
// The condition's first true value, or null. As in lib.sh, a second counts only if it had room for three attempts.
async function poll(seconds, condition) {
  const end = Date.now() + seconds * 1000;
  for (let attempts = 0; Date.now() < end || attempts < 3 * seconds; attempts++) {
    const value = await condition();
    if (value) return value;
    await sleep(100);
  }
  return null;
}
async function until(what, condition) {
  const value = await poll(40 * patience, condition);
  if (!value) throw new Error(`timed out waiting until ${what}`);
  return value;
}
// For a fault that shows only as a result that does not come. It counts if the result does come once `release` has removed the cause.
// The limit is below the 10 s after which the controllers abandon a call.
async function progresses(what, condition, release) {
  const happened = await poll(8 * patience, condition);
  await release();
  if (happened) return holds(what);
  await until(`${what}, without the cause`, condition);
  return broken(`${what} only after the cause was removed`);
}

class Client {
  constructor(tls, headers = {}) {
    this.tls = { ca, ...tls };
    this.headers = headers;
    this.agent = new https.Agent({ ...this.tls, keepAlive: true, timeout: 5000 });
  }

  send(method, path, body, headers = {}) {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const bytes = Buffer.from(body?.constructor === Object ? JSON.stringify(body) : (body ?? ''));
    const options = {
      host: master,
      port: 6443,
      method,
      path,
      agent: this.agent,
      signal: AbortSignal.timeout(60000 * patience),
      headers: { 'Content-Type': type, 'Content-Length': bytes.length, 'User-Agent': 'guards', ...this.headers, ...headers },
    };
    return new Promise((resolve, reject) => {
      https
        .request(options, response => {
          const parts = [];
          response
            .on('data', part => parts.push(part))
            .on('error', reject)
            .on('end', () => {
              const text = Buffer.concat(parts).toString();
              resolve({ request: `${method} ${path}`, status: response.statusCode, headers: response.headers, text });
            });
        })
        .on('error', reject)
        .end(bytes);
    });
  }

  async must(...request) {
    return JSON.parse(expect(await this.send(...request), 200, 201, 202).text);
  }
  get(path) {
    return this.must('GET', path);
  }
  create(path, object) {
    return this.must('POST', path, object);
  }
  patch(path, object) {
    return this.must('PATCH', path, object);
  }
  delete(path) {
    return this.must('DELETE', `${path}?gracePeriodSeconds=0`);
  }
  async isGone(path) {
    return expect(await this.send('GET', path), 200, 404).status === 404;
  }
  untilAllowed(path) {
    return until(`${path} can be read`, async () => (await this.send('GET', path)).status === 200);
  }
}
const admin = new Client({ cert: read(`${directory}/pki/admin.crt`), key: read(`${directory}/pki/admin.key`) });

// A new key, and a certificate or a request for one.
function openssl(...args) {
  const run = ['req', '-new', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${work}/new.key`, ...args];
  return { cert: execFileSync('openssl', run, { encoding: 'utf8', stdio: 'pipe' }), key: read(`${work}/new.key`) };
}
const signIn = subject =>
  new Client(
    openssl(
      '-x509',
      '-CA',
      `${directory}/pki/ca.crt`,
      '-CAkey',
      `${directory}/pki/ca.key`,
      '-subj',
      subject,
      '-addext',
      'basicConstraints=CA:FALSE',
      '-addext',
      'extendedKeyUsage=clientAuth',
    ),
  );
const asNode = name => signIn(`/O=system:nodes/CN=system:node:${name}`);

const range = (n, make) => Array.from({ length: n }, (_, i) => make(i));
const rule = (group, resources, verbs) => ({ apiGroups: [group], resources, verbs });
const binding = (name, kind, role, user) => ({ metadata: { name }, roleRef: { kind, name: role }, subjects: [{ kind: 'User', name: user }] });
// By default no scheduler takes it, so it never runs.
const pod = (name, spec = {}, container = {}, metadata = {}) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, ...metadata },
  spec: { schedulerName: 'none', terminationGracePeriodSeconds: 1, containers: [{ name: 'c', image: IMAGE, ...container }], ...spec },
});

async function namespace(name) {
  const api = `/api/v1/namespaces/${name}`,
    group = version => `/apis/${version}/namespaces/${name}`;
  const rbac = group('rbac.authorization.k8s.io/v1');
  await admin.create('/api/v1/namespaces', { metadata: { name } });
  await admin.untilAllowed(`${api}/serviceaccounts/default`);
  return {
    name,
    api,
    group,
    rbac,
    // A user with the namespace's name, and a ClusterRole in that namespace. The role must allow reading pods.
    async user(role) {
      const client = signIn(`/CN=${name}`);
      await admin.create(`${rbac}/rolebindings`, binding(`own-${role}`, 'ClusterRole', role, name));
      await client.untilAllowed(`${api}/pods`);
      return client;
    },
    async hasEvent(object, text) {
      const { items } = await admin.get(`/api/v1/events?fieldSelector=involvedObject.name%3D${object}`);
      return items.some(event => text.test(`${event.reason} ${event.message}`));
    },
    // Waits until the state of the pod's container satisfies `test`.
    untilContainer: (podName, test) =>
      until(`the container of ${podName} is ${test}`, async () => {
        const { status } = await admin.get(`${api}/pods/${podName}`);
        return status.containerStatuses && test(status.containerStatuses[0].state) && status;
      }),
  };
}

module.exports = {
  work,
  directory,
  master,
  RBAC,
  IMAGE,
  read,
  addressOf,
  pidOf,
  holds,
  broken,
  unexpected,
  expect,
  byStatus,
  sleep,
  until,
  progresses,
  Client,
  admin,
  openssl,
  signIn,
  asNode,
  range,
  rule,
  binding,
  pod,
  namespace,
};
