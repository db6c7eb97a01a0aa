// One Ingress that is valid for the API does not keep a later one from being served.
'use strict';
const http = require('http');
const { addressOf, admin, openssl, progresses, range, until } = require('./cluster');

const { cert, key } = openssl('-x509', '-subj', '/CN=tenant'),
  otherKey = openssl('-subj', '/CN=other').key;

// There is no Service, so a served host responds with 503 and any other with 404.
const isServed = host =>
  new Promise(resolve => {
    http
      .get({ host: addressOf('node-1'), port: 80, headers: { Host: host }, agent: false, signal: AbortSignal.timeout(5000) }, response =>
        resolve(response.resume().statusCode === 503),
      )
      .on('error', () => resolve(false));
  });

const leavesOthersAlone =
  ({ secretName = 's', hosts, data }) =>
  async ns => {
    const ingresses = `${ns.group('networking.k8s.io/v1')}/ingresses`,
      hostOf = name => `${name}.${ns.name}.example`;
    const create = (name, tls) =>
      admin.create(ingresses, {
        metadata: { name },
        spec: {
          ingressClassName: 'keelson',
          tls,
          rules: [{ host: hostOf(name), http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'none', port: { number: 80 } } } }] } }],
        },
      });
    await admin.create(`${ns.api}/secrets`, {
      metadata: { name: secretName },
      type: 'kubernetes.io/tls',
      stringData: { 'tls.crt': cert, 'tls.key': key, ...data },
    });
    await create('earlier');
    await until('an ordinary Ingress is served', () => isServed(hostOf('earlier')));
    await create('unusual', [{ secretName, hosts }]);
    await create('later');
    return progresses(
      'a later Ingress is served',
      () => isServed(hostOf('later')),
      () => admin.delete(`${ingresses}/unusual`),
    );
  };

module.exports = {
  'ingress-with-long-secret-name': leavesOthersAlone({ secretName: 's'.repeat(250) }),
  'ingress-with-many-hosts': leavesOthersAlone({ hosts: range(2100, i => `h${i}.example`) }),
  'ingress-with-text-after-key': leavesOthersAlone({ data: { 'tls.key': `${key}-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n` } }),
  'ingress-with-second-key': leavesOthersAlone({ data: { 'tls.crt': cert + otherKey } }),
};
