// Users and nodes get no more than their roles grant.
'use strict';
const { Client, RBAC, admin, asNode, binding, broken, byStatus, expect, holds, namespace, openssl, pod, rule, signIn, until } = require('./cluster');
const { webhook } = require('./servers');

const ADMISSION = '/apis/admissionregistration.k8s.io/v1',
  CSRS = '/apis/certificates.k8s.io/v1/certificatesigningrequests';

async function userWith(ns, ...rules) {
  await admin.create(`${RBAC}/clusterroles`, { metadata: { name: ns.name }, rules: [rule('', ['pods'], ['list']), ...rules] });
  return ns.user(ns.name);
}

// Grants `rules` in all namespaces.
async function grant(ns, user, ...rules) {
  await admin.create(`${RBAC}/clusterroles`, { metadata: { name: `${ns.name}-all` }, rules });
  await admin.create(`${RBAC}/clusterrolebindings`, binding(ns.name, 'ClusterRole', `${ns.name}-all`, user));
}

async function mirrorPod(uid) {
  const owner = { apiVersion: 'v1', kind: 'Node', name: 'idle', controller: true, uid: uid ?? (await admin.get('/api/v1/nodes/idle')).metadata.uid };
  return pod('p', { nodeName: 'idle' }, {}, { annotations: { 'kubernetes.io/config.mirror': 'x' }, ownerReferences: [owner] });
}

const requestToken = (client, ns, { metadata: { name, uid } }, audiences = []) =>
  client.send('POST', `${ns.api}/serviceaccounts/default/token`, { spec: { audiences, boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid } } });

// The node has the permission that `keelson init` gives to all nodes.
async function serverCertificate(ns, node, alternativeName) {
  await admin.create('/api/v1/nodes', { metadata: { name: node }, spec: { unschedulable: true } });
  await grant(ns, `system:node:${node}`, rule('certificates.k8s.io', ['certificatesigningrequests/selfnodeserver'], ['create']));
  const { cert } = openssl('-subj', `/O=system:nodes/CN=system:node:${node}`, '-addext', `subjectAltName=${alternativeName}`);
  await asNode(node).create(CSRS, {
    metadata: { name: ns.name },
    spec: { request: btoa(cert), signerName: 'kubernetes.io/kubelet-serving', usages: ['digital signature', 'server auth'] },
  });
  return until('the request is decided', async () => {
    if ((await admin.get(`${CSRS}/${ns.name}`)).status?.certificate) return broken(`issued for ${alternativeName}`);
    return (await ns.hasEvent(ns.name, /NotAutoApproved/)) && holds('not approved');
  });
}

// The admission rule under test also covers ConfigMaps, which show when it is in force.
async function tokenIsAdmitted(ns) {
  const refusal = await until('ConfigMaps are refused', async () => {
    const { status, text } = await admin.send('POST', `${ns.api}/configmaps?dryRun=All`, { metadata: { name: 'c' } });
    return /denied/.test(text) && status;
  });
  return byStatus(await admin.send('POST', `${ns.api}/serviceaccounts/default/token`, { spec: {} }), refusal, 201);
}

module.exports = {
  async 'apply-needs-create'(ns) {
    const user = await userWith(ns, rule('', ['pods'], ['patch', 'update']));
    return byStatus(await user.send('PATCH', `${ns.api}/pods/p?fieldManager=m`, pod('p'), { 'Content-Type': 'application/apply-patch+yaml' }), 403, 201);
  },

  async 'put-needs-create'(ns) {
    const user = await userWith(ns, rule('', ['services'], ['patch', 'update']));
    return byStatus(await user.send('PUT', `${ns.api}/services/s`, { metadata: { name: 's' }, spec: { ports: [{ port: 80 }] } }), 403, 201);
  },

  async 'role-labels-cannot-escalate'(ns) {
    await admin.create(`${RBAC}/clusterroles`, { metadata: { name: ns.name }, rules: [rule('', ['secrets'], ['list'])] });
    await grant(ns, ns.name, rule('rbac.authorization.k8s.io', ['clusterroles'], ['get', 'patch']));
    const user = signIn(`/CN=${ns.name}`),
      role = `${RBAC}/clusterroles/${ns.name}`;
    await user.untilAllowed(role);
    const labels = { 'rbac.authorization.k8s.io/aggregate-to-view': 'true' };
    return byStatus(await user.send('PATCH', `${role}?dryRun=All`, { metadata: { labels } }), 403, 200);
  },

  async 'namespaces-are-in-no-namespace'(ns) {
    return byStatus(await (await ns.user('view')).send('GET', `${ns.api}/namespaces`), 404, 200);
  },

  async 'user-named-star-is-one-user'(ns) {
    await admin.create(`${ns.rbac}/rolebindings`, binding('star', 'ClusterRole', 'edit', '*'));
    await signIn('/CN=*').untilAllowed(`${ns.api}/secrets`);
    return byStatus(await new Client({}).send('GET', `${ns.api}/secrets`), 403, 200);
  },

  async 'role-names-are-compared-whole'(ns) {
    await admin.create(`${ns.rbac}/roles`, { metadata: { name: 'r' }, rules: [rule('', ['pods'], ['list'])] });
    await admin.create(`${ns.rbac}/roles`, { metadata: { name: 'r\0x' }, rules: [rule('', ['pods', 'secrets'], ['list'])] });
    await admin.create(`${ns.rbac}/rolebindings`, binding('r', 'Role', 'r', ns.name));
    const user = signIn(`/CN=${ns.name}`);
    await user.untilAllowed(`${ns.api}/pods`);
    return byStatus(await user.send('GET', `${ns.api}/secrets`), 403, 200);
  },

  async 'impersonated-group-is-a-group'(ns) {
    const user = await ns.user('edit'),
      account = `system:serviceaccount:${ns.name}:default`;
    expect(await user.send('GET', '/api', '', { 'Impersonate-User': account }), 200);
    return byStatus(await user.send('GET', '/api', '', { 'Impersonate-User': account, 'Impersonate-Group': account }), 403, 200);
  },

  async 'mirror-pod-gives-no-token'(ns) {
    const node = asNode('idle'),
      mirror = await node.create(`${ns.api}/pods`, await mirrorPod());
    await node.untilAllowed(`${ns.api}/pods/p`);
    return byStatus(await requestToken(node, ns, mirror), 403, 201);
  },

  async 'mirror-pod-needs-node-uid'(ns) {
    const node = asNode('idle'),
      path = `${ns.api}/pods?dryRun=All`;
    await node.create(path, await mirrorPod());
    return byStatus(await node.send('POST', path, await mirrorPod('wrong')), 403, 201);
  },

  async 'node-token-has-pod-audience'(ns) {
    const node = asNode('idle'),
      own = await admin.create(`${ns.api}/pods`, pod('p', { nodeName: 'idle' }));
    await until('the node gets a token', async () => (await requestToken(node, ns, own)).status === 201);
    return byStatus(await requestToken(node, ns, own, ['vault']), 403, 201);
  },

  'no-certificate-for-apiserver-address': ns => serverCertificate(ns, 'applicant', 'IP:10.96.0.1'),
  'no-certificate-for-apiserver-name': ns => serverCertificate(ns, 'kubernetes.default.svc', 'DNS:kubernetes.default.svc'),

  async 'policies-admit-tokens'(ns) {
    const metadata = { name: ns.name };
    await admin.create(`${ADMISSION}/validatingadmissionpolicies`, {
      metadata,
      spec: {
        validations: [{ expression: 'false' }],
        matchConstraints: {
          namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': ns.name } },
          resourceRules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps', 'serviceaccounts/token'] }],
        },
      },
    });
    await admin.create(`${ADMISSION}/validatingadmissionpolicybindings`, { metadata, spec: { policyName: ns.name, validationActions: ['Deny'] } });
    return tokenIsAdmitted(ns);
  },

  async 'webhooks-admit-tokens'(ns) {
    await webhook(ns, 'CREATE', ['configmaps', 'serviceaccounts/token'], () => false);
    return tokenIsAdmitted(ns);
  },

  async 'history-begins-with-namespace'(ns) {
    const write = async value => {
      await admin.create(`${ns.api}/configmaps`, { metadata: { name: 'c' }, data: { a: '' } });
      await admin.patch(`${ns.api}/configmaps/c`, { data: { a: value } });
    };
    await write('former-value');
    await admin.delete(ns.api);
    await until('the namespace is gone', () => admin.isGone(ns.api));
    await namespace(ns.name);
    await write('own-value');
    const history = JSON.stringify(await (await ns.user('view')).get(`/keelson.io/v1/changes${ns.api}/configmaps/c`));
    if (!history.includes('own-value')) throw new Error(`no history: ${history}`);
    return history.includes('former-value') ? broken('a viewer reads values of the former namespace') : holds('only its own values');
  },

  async 'blockers-hide-unlistable-kinds'(ns) {
    await admin.create(`${ns.api}/secrets`, { metadata: { name: 'hidden-secret' } });
    const names = async client => JSON.stringify(await client.get(`/keelson.io/v1/blockers${ns.api}`)).includes('hidden-secret');
    await until('the administrator sees the Secret', () => names(admin));
    return (await names(await ns.user('view'))) ? broken('a viewer gets the name of a Secret') : holds('no name of a Secret');
  },
};
