// The test's own HTTP and HTTPS servers, on its side of the cluster's bridge. The first segment of a path selects the handler.
'use strict';
const { once } = require('events');
const http = require('http'),
  https = require('https');
const { admin, master, openssl } = require('./cluster');

const host = master.replace(/\d+$/, '254'),
  handlers = {};
const tls = openssl('-x509', '-subj', '/CN=guards', '-addext', `subjectAltName=IP:${host}`);
const dispatch = (request, response) => (handlers[request.url.split(/[/?]/)[1]] ?? (() => response.end('test server')))(request, response);
const plain = http.createServer(dispatch),
  secure = https.createServer(tls, dispatch);

const start = () => Promise.all([plain, secure].map(server => once(server.listen(0, host), 'listening')));

// Registers a validating webhook for one namespace. `decide` gets the AdmissionRequest and returns whether it is allowed.
function webhook(ns, operation, resources, decide) {
  handlers[ns.name] = async (request, response) => {
    const parts = [];
    request
      .on('data', part => parts.push(part))
      .on('end', async () => {
        const review = JSON.parse(Buffer.concat(parts)),
          allowed = await decide(review.request);
        response.setHeader('Content-Type', 'application/json');
        response.end(JSON.stringify({ apiVersion: review.apiVersion, kind: review.kind, response: { uid: review.request.uid, allowed } }));
      });
  };
  return admin.create('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
    metadata: { name: ns.name },
    webhooks: [
      {
        name: 'guards.example.com',
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
        timeoutSeconds: 30,
        clientConfig: { url: `https://${host}:${secure.address().port}/${ns.name}`, caBundle: btoa(tls.cert) },
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': ns.name } },
        rules: [{ operations: [operation], apiGroups: [''], apiVersions: ['v1'], resources }],
      },
    ],
  });
}

module.exports = { host, handlers, plain, secure, start, webhook };
