// One user cannot stop the apiserver or the controllers for the others.
'use strict';
const { execFileSync } = require('child_process');
const http2 = require('http2'),
  tls = require('tls');
const { admin, broken, directory, expect, holds, master, namespace, pidOf, progresses, range, read, unexpected, until } = require('./cluster');
const { webhook } = require('./servers');

const REQUESTS_MAX = 65536,
  WATCHES_PER_CONNECTION = 2048,
  WATCHES_AT_ONCE = 64;
const ORPHANS = 70; // more than all concurrent calls of the controllers

const createOrphan = (ns, name, owner) =>
  admin.create(`${ns.api}/configmaps`, {
    metadata: { name, ownerReferences: [{ apiVersion: 'v1', kind: 'ConfigMap', name: owner, uid: `${ns.name}-${name}` }] },
  });

// The garbage collector finds ORPHANS in one namespace, and then one in another.
async function collectsElsewhere(ns, owner, isBusy, release) {
  const other = await namespace(`${ns.name}-other`);
  for (let i = 0; i < ORPHANS; i++) await createOrphan(ns, `c${i}`, owner);
  await until('the garbage collector is busy', isBusy);
  await createOrphan(other, 'c', 'absent');
  return progresses('an orphan of another namespace is deleted', () => admin.isGone(`${other.api}/configmaps/c`), release);
}

async function startAgain(pid) {
  await until(`process ${pid} has exited`, () => !/^State:\s+[RSD]/m.test(read(`/proc/${pid}/status`)));
  execFileSync(`${process.env.BIN}/keelson`, ['start', 'master-1', '--dir', directory], { stdio: 'ignore' });
  await until('the apiserver is ready', async () => (await admin.send('GET', '/readyz').catch(() => null))?.status === 200);
}

// Opens watches until one is refused, or until there are enough. Returns their number.
async function openWatches(user, path, sessions, enough) {
  const watch = () =>
    new Promise((resolve, reject) => {
      sessions
        .at(-1)
        .request({ ':path': path })
        .on('response', headers => resolve(headers[':status']))
        .on('error', reject);
    });
  for (let count = 0; count <= REQUESTS_MAX; count += WATCHES_AT_ONCE) {
    if (count === enough) return count;
    if (count % WATCHES_PER_CONNECTION === 0)
      sessions.push(http2.connect(`https://${master}:6443`, { ...user.tls, maxSessionMemory: 100 }).on('error', () => {}));
    const statuses = await Promise.all(range(WATCHES_AT_ONCE, watch));
    if (statuses.includes(429)) return count + statuses.filter(status => status === 200).length;
    if (statuses.some(status => status !== 200)) throw new Error(`watches got ${statuses}`);
  }
  throw new Error('no watch was refused');
}

module.exports = {
  async 'anonymous-body-is-not-awaited'(ns) {
    const size = 3000000,
      socket = tls.connect({ host: master, port: 6443, ca: admin.tls.ca });
    let response = '';
    socket
      .on('data', data => {
        response += data;
      })
      .on('error', () => {}); // the server may close while we still send
    socket.write(`POST ${ns.api}/configmaps HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${size}\r\n\r\n`);
    return progresses(
      'the request is refused',
      () => /^HTTP\/1.1 40[13]/.test(response),
      () => socket.write(' '.repeat(size)),
    ).finally(() => socket.destroy());
  },

  async 'slow-webhook-stalls-one-namespace'(ns) {
    let calls = 0,
      release;
    const released = new Promise(resolve => {
      release = () => resolve(true);
    });
    await webhook(ns, 'DELETE', ['configmaps'], request => !request.dryRun && ++calls && released);
    await admin.create(`${ns.api}/configmaps`, { metadata: { name: 'probe' } });
    await until('the webhook is in force', async () => /denied/.test((await admin.send('DELETE', `${ns.api}/configmaps/probe?dryRun=All`)).text));
    return collectsElsewhere(ns, 'absent', () => calls > 0, release);
  },

  'owner-names-start-no-watch': ns =>
    collectsElsewhere(
      ns,
      '?watch=true',
      () => true,
      async () => {
        const pid = pidOf('master-1.controllers'); // stuck calls would go on for minutes after their objects are gone
        await admin.delete(`${ns.api}/configmaps`);
        process.kill(pid);
        await startAgain(pid);
      },
    ),

  async 'scale-in-unstored-version'(ns) {
    const version = (name, storage) => ({
      name,
      storage,
      served: true,
      schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      subresources: { status: {}, scale: { specReplicasPath: '.spec.n', statusReplicasPath: '.status.n' } },
    });
    await admin.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: 'tabs.example.com' },
      spec: { group: 'example.com', scope: 'Namespaced', names: { plural: 'tabs', kind: 'Tab' }, versions: [version('v1', true), version('v2', false)] },
    });
    await admin.untilAllowed(`${ns.group('example.com/v1')}/tabs`);
    await admin.create(`${ns.group('example.com/v1')}/tabs`, { apiVersion: 'example.com/v1', kind: 'Tab', metadata: { name: 't' }, spec: { n: 1 } });
    const pid = pidOf('master-1.apiserver');
    const response = await admin.send('PATCH', `${ns.group('example.com/v2')}/tabs/t/scale`, { spec: { replicas: 3 } }).catch(() => null);
    if (response) return holds(`status ${expect(response, 200).status}`);
    await startAgain(pid);
    return broken('the apiserver crashed');
  },

  async 'watches-leave-room-for-others'(ns) {
    const other = await namespace(`${ns.name}-other`);
    const user = await ns.user('view'),
      neighbor = await other.user('view'), // an administrator is exempt from the shares
      sessions = [];
    try {
      const count = await openWatches(user, `${ns.api}/pods?watch=true`, sessions);
      if (count < WATCHES_PER_CONNECTION) throw new Error(`the viewer got only ${count} watches`);

      const response = await neighbor.send('GET', `${other.api}/pods`);
      if (response.status === 429) return broken(`429 for another user after ${count} watches of a viewer`);
      if (response.status !== 200) throw unexpected(response);

      // One request would also fit into a full pool, in the place of a controller's request that has just ended.
      const left = await openWatches(neighbor, `${other.api}/pods?watch=true`, sessions, WATCHES_PER_CONNECTION);
      if (left < WATCHES_PER_CONNECTION) return broken(`429 for another user after ${count} watches of a viewer, and ${left} of its own`);
      return holds(`only the viewer is refused, after ${count} watches`);
    } finally {
      for (const session of sessions) session.destroy();
    }
  },
};
