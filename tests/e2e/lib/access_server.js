// The owner's own servers, as a cluster asks them over HTTPS: who is behind a token, who may do what, and an issuer of OpenID Connect
// tokens whose key can change.
//   node access_server.js PORT CERTIFICATE KEY LOG
const crypto = require('crypto');
const fs = require('fs');
const https = require('https');

const [port, certificate, key, log] = process.argv.slice(2);
const issuer = `https://127.0.0.1:${port}`;
let signing;
const rotate = () => {
  signing = { ...crypto.generateKeyPairSync('rsa', { modulusLength: 2048 }), kid: crypto.randomUUID() };
};
rotate();

const coded = o => Buffer.from(typeof o === 'string' ? o : JSON.stringify(o)).toString('base64url');
function token(query) {
  const now = Math.floor(Date.now() / 1000);
  const claims = { iss: issuer, aud: query.get('aud') || 'keelson', sub: query.get('sub'), groups: query.getAll('group'), exp: now + 600 };
  const text = `${coded({ alg: 'RS256', kid: signing.kid })}.${coded(claims)}`;
  return `${text}.${crypto.sign('sha256', Buffer.from(text), signing.privateKey).toString('base64url')}`;
}

function answer(url, body) {
  switch (url.pathname) {
    case '/.well-known/openid-configuration':
      return { issuer, jwks_uri: `${issuer}/keys` };
    case '/keys':
      return { keys: [{ ...signing.publicKey.export({ format: 'jwk' }), kid: signing.kid, use: 'sig', alg: 'RS256' }] };
    case '/token':
      return token(url.searchParams);
    case '/rotate':
      rotate();
      return 'done';
    case '/authenticate': {
      const known = body.spec.token === 'hook-token';
      return { ...body, status: { authenticated: known, user: known ? { username: 'hook', groups: ['hooks'] } : undefined } };
    }
    case '/authorize': {
      const { user, resourceAttributes: about } = body.spec;
      const allowed = user === 'hook' && about !== undefined && about.resource === 'configmaps';
      return { ...body, status: { allowed, reason: allowed ? 'hooks may' : 'ask the owner' } };
    }
    default:
      return undefined;
  }
}

https
  .createServer({ cert: fs.readFileSync(certificate), key: fs.readFileSync(key) }, (request, response) => {
    const parts = [];
    request.on('data', part => parts.push(part));
    request.on('end', () => {
      const text = Buffer.concat(parts).toString();
      const out = answer(new URL(request.url, issuer), text === '' ? undefined : JSON.parse(text));
      fs.appendFileSync(log, `${request.method} ${request.url} ${text}\n`);
      response.writeHead(out === undefined ? 404 : 200, { 'Content-Type': 'application/json' });
      response.end(typeof out === 'string' ? out : JSON.stringify(out));
    });
  })
  .listen(Number(port), '127.0.0.1');
