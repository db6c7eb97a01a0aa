// What the comparisons with kube-apiserver share: the two servers ($REAL, $OURS), the syntax of requests, and the lists of accepted differences.
const fs = require('fs'),
  http = require('http'),
  https = require('https'),
  path = require('path');
const { Replicas } = require('./replicas');
const servers = [process.env.REAL, process.env.OURS].map(url => {
  const client = url.startsWith('https') ? https : http;
  return { url, client, agent: new client.Agent({ keepAlive: true, maxSockets: 16 }) };
});
if (process.env.LAGGING) servers[1].replicas = new Replicas(servers[1], sendTo);

const as = kind => `application/json;as=${kind};v=v1;g=meta.k8s.io`;
const verbs = {
  // beside the methods of HTTP: method, type of the body, accepted types
  MERGE: ['PATCH', 'application/merge-patch+json'],
  JSON: ['PATCH', 'application/json-patch+json'],
  STRATEGIC: ['PATCH', 'application/strategic-merge-patch+json'],
  APPLY: ['PATCH', 'application/apply-patch+yaml'],
  YAML: ['POST', 'application/yaml'],
  PROTOBUF: ['POST', 'application/vnd.kubernetes.protobuf'],
  KEEP: ['POST', 'application/yaml'], // and it is not deleted afterwards
  TABLE: ['GET', , as('Table')],
  METADATA: ['GET', , as('PartialObjectMetadata')],
  METADATA_LIST: ['GET', , as('PartialObjectMetadataList')],
  AGGREGATED: ['GET', , 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList'],
  IN_YAML: ['GET', , 'application/yaml'],
  IN_ZORK: ['GET', , 'application/zork'],
};

function request(line) {
  const [, wanted, user = 'admin', verb, where, body = ''] = line.match(/^(?:UNTIL (\d+) )?(?:([a-z]+) )?([A-Z_]+) (\S+) ?(.*)$/s);
  return { wanted: Number(wanted), user, verb, path: where, body: verb === 'YAML' || verb === 'KEEP' ? body : body.replace(/'/g, '"').replace(/`/g, "'") };
}

// The user's token is its name; `anonymous` sends none. With `headOnly` the connection is closed after the status, as a watch needs.
function sendTo(server, { user = 'admin', verb, path, body = '', headers: more = {}, headOnly = false }) {
  const [method, type = 'application/json', accept = 'application/json'] = verbs[verb] || [verb];
  const headers = { ...(user !== 'anonymous' && { Authorization: `Bearer ${user}` }), Accept: accept, 'User-Agent': 'differential', ...more };
  if (body) Object.assign(headers, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(body) });
  return new Promise((resolve, reject) => {
    const sent = server.client.request(server.url + path, { method, headers, agent: server.agent }, answer => {
      const parts = [];
      if (headOnly && answer.statusCode === 200) {
        resolve({ status: answer.statusCode, text: '', object: {} });
        return sent.destroy();
      }
      answer.on('data', part => parts.push(part));
      answer.on('end', () => {
        const text = Buffer.concat(parts).toString();
        let object = {};
        try {
          object = JSON.parse(text);
        } catch {
          /* a watch, or no JSON */
        }
        resolve({ status: answer.statusCode, type: answer.headers['content-type'], warnings: answer.headers.warning, text, object });
      });
    });
    sent.on('error', e => reject(new Error(`${server.url}${path}: ${e.message}`)));
    sent.end(body);
  });
}

const send = (server, one) => (server.replicas ? server.replicas.send(one) : sendTo(server, one));

// Repeats a request until it gets the status `wanted`, for at most 20 seconds.
async function repeat(server, one, wanted) {
  const end = Date.now() + 20000;
  let answer = await send(server, one);
  while (wanted && answer.status !== wanted && Date.now() < end) {
    await new Promise(resolve => {
      setTimeout(resolve, 50);
    });
    answer = await send(server, one);
  }
  return answer;
}

// Gives a server's caches time to see an earlier write. Replicas get none, because that would hide their lag.
const sendUntil = (server, one, wanted) => (server.replicas ? send(server, one) : repeat(server, one, wanted));

// The blocks of a file in this directory, each as its lines without comments.
const read = file =>
  fs
    .readFileSync(path.join(__dirname, file), 'utf8')
    .split(/\n\s*\n/)
    .map(block => block.split('\n').filter(l => l && !l.startsWith('#')));

// The differences that no pattern of `file` accepts, and the patterns that accept none.
function unaccepted(file, found) {
  const accepted = read(file)
    .flat()
    .filter(l => !l.startsWith(' '))
    .map(l => ({ text: l, pattern: new RegExp(l), uses: 0 }));
  const open = found.filter(line => !accepted.filter(a => a.pattern.test(line) && ++a.uses).length);
  return { open, unused: accepted.filter(a => a.uses === 0).map(a => a.text) };
}

module.exports = { servers, request, send, repeat, sendUntil, read, unaccepted };
