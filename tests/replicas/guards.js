// The objects of the cases, and the guards. Each guard refuses the same pod with 403, in one namespace.
const { A } = require('./cluster');
const { clientConfig } = require('./webhook');

const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const WEBHOOKS = `${ADMISSION}/validatingwebhookconfigurations`;
const POLICIES = `${ADMISSION}/validatingadmissionpolicies`;
const POLICY_BINDINGS = `${ADMISSION}/validatingadmissionpolicybindings`;
const ENFORCE = 'pod-security.kubernetes.io/enforce';
const core = ns => `/api/v1/namespaces/${ns}`;
const roleBindings = ns => `/apis/rbac.authorization.k8s.io/v1/namespaces/${ns}/rolebindings`;

const named = (name, fields) => ({ metadata: { name }, ...fields });
const generated = fields => ({ metadata: { generateName: 'x-' }, ...fields });
const container = { name: 'c', image: 'i', securityContext: { privileged: true }, resources: { limits: { cpu: '2' } } };
const pod = spec => generated({ spec: { containers: [container], ...spec } });
const tenantEdits = { roleRef: { kind: 'ClusterRole', name: 'edit' }, subjects: [{ kind: 'User', name: 'tenant' }] };

const selector = ns => ({ matchLabels: { case: ns } });
const rules = resources => [{ operations: ['CREATE', 'UPDATE'], apiGroups: ['*'], apiVersions: ['*'], resources }];
const webhook = (ns, path, resources = ['pods']) =>
  named(`${ns}-${path}`, {
    webhooks: [
      {
        name: `${path}.example.com`,
        clientConfig: clientConfig(path),
        namespaceSelector: selector(ns),
        rules: rules(resources),
        failurePolicy: 'Fail',
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      },
    ],
  });
const policy = (ns, expression, resources = ['pods']) =>
  named(ns, {
    spec: { matchConstraints: { namespaceSelector: selector(ns), resourceRules: rules(resources) }, validations: [{ expression, reason: 'Forbidden' }] },
  });
const policyBinding = ns => named(ns, { spec: { policyName: ns, validationActions: ['Deny'] } });

async function createNamespace(ns, labels) {
  await A.must('POST', '/api/v1/namespaces', { metadata: { name: ns, labels: { case: ns, ...labels } } });
  await A.must('POST', `${core(ns)}/serviceaccounts`, named('default'));
  await A.must('POST', roleBindings(ns), named('tenant', tenantEdits));
}

// Writes the status as the quota controller would: a limit counts from then on.
const enforceQuota = (server, ns, name, resource, limit) =>
  server.must('PATCH', `${core(ns)}/resourcequotas/${name}/status`, { status: { hard: { [resource]: limit }, used: { [resource]: '0' } } });

async function createQuota(server, ns, resource, limit) {
  await server.must('POST', `${core(ns)}/resourcequotas`, named(resource, { spec: { hard: { [resource]: limit } } }));
  await enforceQuota(server, ns, resource, resource, limit);
}

// `on` and `off` change one object, which is stored at /registry/RESOURCE/KEY.
const guards = {
  'Pod Security': {
    resource: 'namespaces',
    key: ns => ns,
    message: /violates PodSecurity/,
    on: (server, ns) => server.must('PATCH', core(ns), { metadata: { labels: { [ENFORCE]: 'baseline' } } }),
    off: (server, ns) => server.must('PATCH', core(ns), { metadata: { labels: { [ENFORCE]: null } } }),
  },
  policy: {
    resource: 'validatingadmissionpolicies',
    key: ns => ns,
    message: /failed expression: false/,
    prepare: async ns => {
      await A.must('POST', POLICIES, policy(ns, 'true'));
      await A.must('POST', POLICY_BINDINGS, policyBinding(ns));
    },
    on: (server, ns) => server.must('PATCH', `${POLICIES}/${ns}`, policy(ns, 'false')),
    off: (server, ns) => server.must('PATCH', `${POLICIES}/${ns}`, policy(ns, 'true')),
  },
  'policy binding': {
    resource: 'validatingadmissionpolicybindings',
    key: ns => ns,
    message: /failed expression: false/,
    prepare: ns => A.must('POST', POLICIES, policy(ns, 'false')),
    on: (server, ns) => server.must('POST', POLICY_BINDINGS, policyBinding(ns)),
    off: (server, ns) => server.must('DELETE', `${POLICY_BINDINGS}/${ns}`),
  },
  webhook: {
    resource: 'validatingwebhookconfigurations',
    key: ns => `${ns}-deny`,
    message: /denied by the webhook/,
    on: (server, ns) => server.must('POST', WEBHOOKS, webhook(ns, 'deny')),
    off: (server, ns) => server.must('DELETE', `${WEBHOOKS}/${ns}-deny`),
  },
  quota: {
    resource: 'resourcequotas',
    key: ns => `${ns}/pods`,
    message: /exceeded quota/,
    on: (server, ns) => createQuota(server, ns, 'pods', '0'),
    off: (server, ns) => server.must('DELETE', `${core(ns)}/resourcequotas/pods`),
  },
  LimitRange: {
    resource: 'limitranges',
    key: ns => `${ns}/cpu`,
    message: /maximum cpu usage/,
    on: (server, ns) => server.must('POST', `${core(ns)}/limitranges`, named('cpu', { spec: { limits: [{ type: 'Container', max: { cpu: '1' } }] } })),
    off: (server, ns) => server.must('DELETE', `${core(ns)}/limitranges/cpu`),
  },
  'revoked RoleBinding': {
    resource: 'rolebindings',
    key: ns => `${ns}/tenant`,
    message: /cannot create resource/,
    on: (server, ns) => server.must('DELETE', `${roleBindings(ns)}/tenant`),
    off: (server, ns) => server.must('POST', roleBindings(ns), named('tenant', tenantEdits)),
  },
};

module.exports = {
  WEBHOOKS,
  POLICIES,
  POLICY_BINDINGS,
  ENFORCE,
  core,
  roleBindings,
  named,
  generated,
  pod,
  tenantEdits,
  webhook,
  policy,
  policyBinding,
  createNamespace,
  createQuota,
  enforceQuota,
  guards,
};
