// Further scenarios of controllers_scenarios.js for EndpointSlices: missing nodes, missing owners and terminating owners.
const { create, createOwned, edit, hold, object, patch, pod, release, remove, service, together } = require('./controllers_steps.js');

const ports = [{ name: 'web', port: 8080 }];
const subsets = ip => [{ addresses: [{ ip }], ports }];
const manualService = service({ selector: undefined });

/** A slice as a restore leaves it, without an owner. @type {(name: string, manager: string) => Json} */
const restored = (name, manager) =>
  object(
    'EndpointSlice',
    name,
    { addressType: 'IPv4', ports, endpoints: [{ addresses: ['192.0.2.9'] }] },
    { labels: { 'kubernetes.io/service-name': 'w', 'endpointslice.kubernetes.io/managed-by': manager } },
  );

const scenarios = {
  'endpoints: a pod without its node': [
    create(pod('p'), pod('q', { nodeName: '@-absent' })),
    patch('Pod', 'q/status', { status: { podIP: '192.0.2.5', podIPs: [{ ip: '192.0.2.5' }] } }),
    create(service()),
    edit('Service', { publishNotReadyAddresses: true }),
  ],
  'endpoints: slices without an owner': [
    create(restored('old', 'endpointslice-controller.k8s.io'), restored('foreign', 'example.com'), pod('p')),
    create(service()),
  ],
  'endpoints: a mirrored slice without an owner': [
    create(object('Endpoints', 'w', { subsets: subsets('192.0.2.7') }), manualService),
    create(restored('old', 'endpointslicemirroring-controller.k8s.io')),
  ],
  'endpoints: those of another owner go with their Service': [
    create(object('ConfigMap', 'm', {}), manualService),
    createOwned(object('Endpoints', 'w', { subsets: subsets('192.0.2.7') }), ['ConfigMap', 'm']),
    remove('Service', 'w'),
  ],
  'endpoints: new ports of a terminating Service': [
    create(service(), pod('p')),
    together(hold('Service', 'w'), remove('Service', 'w')),
    edit('Service', { ports: [{ name: 'web', port: 80, targetPort: 81 }] }),
    release,
  ],
};

module.exports = { scenarios };
