// What the apiserver dials and relays. Every endpoint is one of the test's own servers.
'use strict';
const { admin, broken, byStatus, expect, holds, pod, until } = require('./cluster');
const { handlers, host, plain, secure } = require('./servers');

async function service(ns, name, server, targetRef) {
  const { port } = server.address();
  await admin.create(`${ns.api}/services`, { metadata: { name }, spec: { ports: [{ name: 'web', port: 443, targetPort: port }] } });
  await admin.create(`${ns.group('discovery.k8s.io/v1')}/endpointslices`, {
    metadata: { name, labels: { 'kubernetes.io/service-name': name } },
    addressType: 'IPv4',
    ports: [{ name: 'web', port }],
    endpoints: [{ addresses: [host], conditions: { ready: true }, targetRef }],
  });
  return `${ns.api}/services/${name}:web/proxy/page`;
}

// A Service whose endpoint is a pod with the test server's address.
async function serviceOfPod(ns) {
  await admin.create(`${ns.api}/pods`, pod('p', { nodeName: 'idle' }));
  await admin.patch(`${ns.api}/pods/p/status`, { status: { phase: 'Running', podIP: host, podIPs: [{ ip: host }] } });
  const path = await service(ns, 'of-pod', plain, { kind: 'Pod', namespace: ns.name, name: 'p' });
  await admin.untilAllowed(path);
  return path;
}

module.exports = {
  async 'service-proxy-dials-only-pods'(ns) {
    const path = await service(ns, 'of-no-pod', plain);
    await serviceOfPod(ns); // the apiserver knows the earlier EndpointSlice once it knows this one
    const response = await admin.send('GET', path);
    await admin.delete(`${ns.api}/pods/p`);
    return byStatus(response, 503, 200);
  },

  async 'proxied-pages-are-sandboxed'(ns) {
    const policy = expect(await admin.send('GET', await serviceOfPod(ns)), 200).headers['content-security-policy'] ?? 'none';
    await admin.delete(`${ns.api}/pods/p`);
    return (/^sandbox/.test(policy) && !/allow-same-origin/.test(policy) ? holds : broken)(`Content-Security-Policy: ${policy}`);
  },

  async 'aggregated-redirect-is-refused'(ns) {
    const group = 'redirect.example.com',
      services = '/apis/apiregistration.k8s.io/v1/apiservices';
    handlers.apis = (request, response) => {
      if (request.url.includes('/moved')) return response.writeHead(302, { Location: `http://${host}:${plain.address().port}/page` }).end();
      response.setHeader('Content-Type', 'application/json');
      return response.end(JSON.stringify({ kind: 'APIResourceList', apiVersion: 'v1', groupVersion: `${group}/v1`, resources: [] }));
    };
    await service(ns, 'api', secure);
    await admin.create(services, {
      metadata: { name: `v1.${group}` },
      spec: {
        group,
        version: 'v1',
        groupPriorityMinimum: 1000,
        versionPriority: 10,
        insecureSkipTLSVerify: true,
        service: { namespace: ns.name, name: 'api' },
      },
    });
    await until('it is available', async () => (await admin.get(`${services}/v1.${group}`)).status?.conditions?.[0]?.status === 'True');
    await admin.untilAllowed(`/apis/${group}/v1`);
    const response = await admin.send('GET', `/apis/${group}/v1/moved`);
    await admin.delete(`${services}/v1.${group}`);
    return byStatus(response, 502, 302);
  },
};
