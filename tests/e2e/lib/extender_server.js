// A scheduler extender as extender/v1 has it, for nodes and pods of extenders.sh: no pod on node-a, node-c is the best, it
// writes bindings itself, and makes room on node-b only. Each question goes to standard output, a line with its verb in front.
//   node extender_server.js PORT APISERVER CA CERT KEY
'use strict';
const fs = require('fs');
const http = require('http');
const https = require('https');
const [port, server, ca, cert, key] = process.argv.slice(2);
const credentials = { ca: fs.readFileSync(ca), cert: fs.readFileSync(cert), key: fs.readFileSync(key) };

function bind(asked) {
  const path = `/api/v1/namespaces/${asked.PodNamespace}/pods/${asked.PodName}/binding`;
  const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name: asked.PodName, uid: asked.PodUID }, target: { kind: 'Node', name: asked.Node } };
  return new Promise(resolve => {
    const request = https.request(server + path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, ...credentials }, response => {
      response.resume();
      resolve({ Error: response.statusCode < 300 ? '' : `binding: ${response.statusCode}` });
    });
    request.on('error', error => resolve({ Error: error.message }));
    request.end(JSON.stringify(binding));
  });
}

const verbs = {
  filter: asked => ({ NodeNames: asked.NodeNames.filter(n => n !== 'node-a'), FailedNodes: { 'node-a': 'too hot' } }),
  prioritize: asked => asked.NodeNames.map(n => ({ Host: n, Score: n === 'node-c' ? 10 : 0 })),
  preempt: asked => ({ NodeNameToMetaVictims: { 'node-b': asked.NodeNameToMetaVictims['node-b'] } }),
  bind,
};

http
  .createServer((request, response) => {
    let text = '';
    request.on('data', piece => {
      text += piece;
    });
    request.on('end', async () => {
      const verb = request.url.slice(1);
      console.log(verb, text);
      response.setHeader('Content-Type', 'application/json');
      response.end(JSON.stringify(await verbs[verb](JSON.parse(text))));
    });
  })
  .listen(Number(port), '127.0.0.1', () => console.log('listening'));
