// apiserver/ui/api.js against a server that is played here: what the page does when lists come in pages, a watch is too old or ends, and
// a token expires.
'use strict';
const assert = require('node:assert');
const fs = require('node:fs');
const path = require('node:path');

const asked = [];
let answers = [];
const sockets = [];
globalThis.location = { href: 'https://cluster.example/ui/' };
globalThis.sessionStorage = { getItem: () => 'the/token?', setItem() {}, removeItem() {} };
globalThis.fetch = async url => {
  asked.push(url.pathname + url.search);
  const [status, body] = answers.shift() ?? [500, { message: 'nobody expected this' }];
  return new Response(JSON.stringify(body), { status });
};
globalThis.WebSocket = class {
  constructor(url, protocols) {
    Object.assign(this, { url, protocols });
    sockets.push(this);
  }
  close() {
    queueMicrotask(() => this.onclose());
  }
  tell(type, object) {
    this.onmessage({ data: JSON.stringify({ type, object }) });
  }
};

const object = (uid, resourceVersion) => ({ metadata: { uid, name: uid, resourceVersion } });
const list = (resourceVersion, next, ...uids) => [200, { metadata: { resourceVersion, continue: next }, items: uids.map(uid => object(uid, '1')) }];
async function until(what, test) {
  for (const end = Date.now() + 10000; !test(); await new Promise(resolve => setTimeout(resolve, 5)))
    assert.ok(Date.now() < end, `${what}: asked for ${asked.join(' ')}`);
}

(async () => {
  const source = fs.readFileSync(path.join(__dirname, '../../../apiserver/ui/api.js'), 'utf8');
  const { Follow, session } = await import(`data:text/javascript,${encodeURIComponent(source)}`);
  const there = new Set(),
    states = [];
  const sink = {
    put: o => there.add(o.metadata.uid),
    remove: o => there.delete(o.metadata.uid),
    state: e => states.push(e?.status ?? 'live'),
    keep(seen) {
      for (const uid of there) if (!seen.has(uid)) there.delete(uid);
    },
  };
  answers = [list('10', 'more', 'a', 'b'), list('10', '', 'c')];
  const follow = new Follow('api/v1/pods', { fieldSelector: 'x=y' }, sink);
  await until('a watch', () => sockets.length === 1);
  assert.deepEqual(asked.splice(0), ['/api/v1/pods?fieldSelector=x%3Dy&limit=500', '/api/v1/pods?fieldSelector=x%3Dy&limit=500&continue=more']);
  assert.equal(sockets[0].url.protocol, 'wss:');
  assert.equal(sockets[0].url.searchParams.get('resourceVersion'), '10');
  assert.deepEqual(sockets[0].protocols, ['base64url.bearer.authorization.k8s.io.dGhlL3Rva2VuPw', 'binary.k8s.io']);

  sockets[0].onopen();
  sockets[0].tell('ADDED', object('d', '11'));
  sockets[0].tell('DELETED', object('a', '12'));
  sockets[0].tell('BOOKMARK', { metadata: { resourceVersion: '20' } });
  assert.deepEqual([...there], ['b', 'c', 'd']);
  sockets[0].close();
  await until('it goes on', () => sockets.length === 2);
  assert.equal(sockets[1].url.searchParams.get('resourceVersion'), '20', 'from the bookmark');
  assert.deepEqual(asked, [], 'without a new list');

  answers = [list('90', '', 'c', 'e')];
  sockets[1].onopen();
  sockets[1].tell('ERROR', { code: 410, message: 'too old resource version' });
  await until('it begins anew', () => sockets.length === 3);
  assert.deepEqual([...there], ['c', 'e'], 'what went meanwhile is gone');
  assert.ok(!states.includes(410), "which is nobody's trouble");

  let expired = 0;
  session.expired = () => {
    expired++;
    follow.stop();
  };
  answers = [[401, { message: 'Unauthorized' }]];
  sockets[2].close(); // before it was open: refused
  await until('the token is asked for', () => expired === 1);
  assert.equal(sockets.length, 3);
})().catch(e => {
  console.log(e.message);
  process.exitCode = 1;
});
