// The servers that the API server's configuration files name, on one HTTPS port of loopback: an OIDC issuer, and webhooks for
// authorization, admission and audit. Each webhook request is appended to LOG as one line of JSON.
//   node config_server.js PORT CERTIFICATE KEY LOG
'use strict';
const crypto = require('crypto');
const fs = require('fs');
const https = require('https');

const [port, certificate, key, log] = process.argv.slice(2);
const issuer = `https://127.0.0.1:${port}`;
const signing = crypto.generateKeyPairSync('ec', { namedCurve: 'P-256' });

/** @param {object} claims @returns {string} a token with these claims beside the usual ones */
function token(claims) {
  const now = Math.floor(Date.now() / 1000);
  const parts = [{ alg: 'ES256' }, { iss: issuer, aud: 'cluster', nbf: now, exp: now + 600, ...claims }];
  const text = parts.map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${crypto.sign('sha256', Buffer.from(text), { key: signing.privateKey, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}

/** By the first segment of the path. A number is a status without a body, and undefined no response at all.
 * @type {Record<string, (body: any, argument: string) => object | string | number | undefined>} */
const routes = {
  '.well-known': () => ({ issuer, jwks_uri: `${issuer}/keys`, id_token_signing_alg_values_supported: ['ES256'] }),
  keys: () => ({ keys: [{ ...signing.publicKey.export({ format: 'jwk' }), use: 'sig', alg: 'ES256' }] }),
  token,
  allow: review => ({ ...review, status: { allowed: true } }),
  deny: review => ({ ...review, status: { allowed: false, denied: true, reason: 'the webhook says no' } }),
  abstain: review => ({ ...review, status: { allowed: false } }),
  admit: review => ({ apiVersion: review.apiVersion, kind: review.kind, response: { uid: review.request.uid, allowed: true } }),
  audit: (_, statusFile) => Number(fs.readFileSync(`${log}.${statusFile}`, 'utf8')) || undefined,
  hang: () => undefined,
};

https
  .createServer({ cert: fs.readFileSync(certificate), key: fs.readFileSync(key), requestCert: true, rejectUnauthorized: false }, (request, response) => {
    /** @type {Buffer[]} */
    const parts = [];
    request.on('data', part => parts.push(part));
    request.on('end', () => {
      const [, route, argument] = new URL(request.url ?? '/', issuer).pathname.split('/');
      const body = parts.length === 0 ? {} : JSON.parse(Buffer.concat(parts).toString());
      const result = route in routes ? routes[route](body, argument) : 404;
      const client = /** @type {import('tls').TLSSocket} */ (request.socket).getPeerCertificate().subject?.CN;
      const status = typeof result === 'number' ? result : result && 200;
      fs.appendFileSync(log, `${JSON.stringify({ route, argument, status, client, authorization: request.headers.authorization, body })}\n`);
      if (status === undefined) return;
      response.writeHead(status, { 'Content-Type': 'application/json' });
      response.end(typeof result === 'object' ? JSON.stringify(result) : typeof result === 'string' ? result : '');
    });
  })
  .listen(Number(port), '127.0.0.1');
