// Long-lived clients that measure outages. Each prints its name and the time in milliseconds after every success.
//   node outage_probe.js KIND,NAME,URL...     with KUBECONFIG for https
// If a response takes a second, a client also sends the next request. Like client-go, a client of the API has one
// HTTP/2 connection, and keeps it until it breaks or SIGHUP arrives. A client of the store opens another connection
// for that request.
'use strict';
const fs = require('fs');
const http = require('http');
const http2 = require('http2');
const { setTimeout: sleep } = require('timers/promises');

const PERIOD_MS = 250;
const OVERLAP_MS = 1000;
const STORE_TIMEOUT_MS = 5000;
const API_TIMEOUT_MS = 30000;
const CONNECT_TIMEOUT_MS = 10000; // that of client-go for a TLS handshake
const PADDING = 'x'.repeat(3000); // needs packets of full size

function credentials() {
  const text = fs.readFileSync(process.env.KUBECONFIG, 'utf8');
  const part = name => Buffer.from(text.match(new RegExp(`${name}-data: (.*)`))[1], 'base64');
  return { ca: part('certificate-authority'), cert: part('client-certificate'), key: part('client-key') };
}

// Both return a function that resolves to the response's JSON, or to null after any failure.
function connectApi(url) {
  let session;
  process.on('SIGHUP', () => session?.close());
  const open = () => {
    const opened = http2.connect(url, credentials());
    const timer = setTimeout(() => opened.destroy(), CONNECT_TIMEOUT_MS);
    return opened.on('connect', () => clearTimeout(timer)).on('error', () => {});
  };

  return (method, path, body) =>
    new Promise(resolve => {
      if (!session || session.closed || session.destroyed) session = open();
      const type = method === 'PATCH' ? 'application/apply-patch+yaml' : 'application/json';
      const stream = session.request({ ':method': method, ':path': path, 'content-type': type });
      const timer = setTimeout(() => stream.close(http2.constants.NGHTTP2_CANCEL), API_TIMEOUT_MS);
      let status = 500;
      let text = '';
      stream.on('response', headers => (status = headers[':status']));
      stream.on('data', data => (text += data)).on('error', () => {});
      stream.on('close', () => {
        clearTimeout(timer);
        resolve(status < 300 ? parse(text) : null);
      });
      stream.end(body && JSON.stringify(body));
    });
}

function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null; // the connection has ended within the response
  }
}

function connectStore(url) {
  const agent = new http.Agent({ keepAlive: true, maxFreeSockets: 1 });

  return (method, path, body) =>
    new Promise(resolve => {
      const headers = { 'Content-Type': 'application/json' };
      const request = http.request(url + path, { method, agent, headers }, response => {
        let text = '';
        response.on('data', data => (text += data));
        response.on('error', () => resolve(null));
        response.on('end', () => resolve(response.statusCode < 300 ? JSON.parse(text) : null));
      });
      const timer = setTimeout(() => request.destroy(), STORE_TIMEOUT_MS);
      request.on('close', () => clearTimeout(timer));
      request.on('error', () => resolve(null));
      request.end(body && JSON.stringify(body));
    });
}

async function becomes(send, path, isDone) {
  for (let i = 0; i < 8; i++) {
    await sleep(2 * PERIOD_MS);
    const object = await send('GET', path);
    if (object && isDone(object)) return true;
  }
  return false;
}

const apply = (send, path, object) => send('PATCH', `${path}?fieldManager=probe`, object);
const unschedulable = { nodeSelector: { no: 'node' }, containers: [{ name: 'main', image: 'keelson/demo:1' }] };

const kinds = {
  store: (send, name, n) => send('POST', '/v3/kv/put', { key: btoa(name), value: btoa(n + PADDING) }),

  api: (send, name, n) =>
    apply(send, `/api/v1/namespaces/default/configmaps/${name}`, {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name },
      data: { n: n + PADDING },
    }),

  async controllers(send, name, n) {
    const path = `/apis/apps/v1/namespaces/default/replicasets/${name}`;
    const template = { metadata: { labels: { name } }, spec: unschedulable };
    const spec = { replicas: 0, minReadySeconds: n, selector: { matchLabels: { name } }, template };
    const set = await apply(send, path, { apiVersion: 'apps/v1', kind: 'ReplicaSet', metadata: { name }, spec });
    return set && becomes(send, path, now => now.status.observedGeneration >= set.metadata.generation);
  },

  async scheduler(send, name, n) {
    const pods = '/api/v1/namespaces/default/pods';
    const pod = await send('POST', pods, { metadata: { name: `${name}-${n}` }, spec: unschedulable });
    const isJudged = pod && (await becomes(send, `${pods}/${name}-${n}`, now => now.status.conditions));
    send('DELETE', `${pods}/${name}-${n}`);
    return isJudged;
  },
};

async function probe(kind, name, url) {
  const send = kind === 'store' ? connectStore(url) : connectApi(url);
  for (let n = 1; ; n++) {
    const attempt = kinds[kind](send, name, n).then(isDone => isDone && console.log(name, Date.now()));
    await Promise.race([attempt, sleep(OVERLAP_MS - PERIOD_MS)]);
    await sleep(PERIOD_MS);
  }
}

process.setMaxListeners(0);
for (const argument of process.argv.slice(2)) probe(...argument.split(','));
