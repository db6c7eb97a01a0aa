// Compares authorization between a real kube-apiserver ($REAL) and keelson ($OURS).
//
//   rights.js [PATTERN]     only the checks that match
//
// 1. The built-in roles and bindings, permission by permission.
// 2. A table: each identity sends each verb of each resource and subresource that either server's discovery has. Writes are dry runs.
// 3. The cases of rights_cases.txt, which need a particular body or an earlier write.
//
// rights_accepted.txt lists the known differences, in the form that client.js describes.
const { servers, request, send, repeat, sendUntil, read, permissions, Accepted, finish } = require('./client');
const only = process.argv[2] && new RegExp(process.argv[2]);
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const OWN = 'x',
  OTHER = 'y'; // namespaces. Every sample object is named x, as is the node.
const AT_ONCE = 8;

const found = [];
const tally = { allowed: 0, refused: 0, failed: 0 }; // kube-apiserver's verdicts in the table
let checks = 0;
function check(name, differences) {
  checks++;
  for (const [field, real, here] of differences) found.push({ where: name, field, real: String(real), here: String(here) });
}
const wanted = name => !only || only.test(name);
const onBoth = one => Promise.all(servers.map(one));

async function must(server, one, status) {
  let answer = await sendUntil(server, one, status);
  if (answer.status !== status && server.replicas) {
    check(`SETUP ${one.verb} ${one.path}`, [['status', status, answer.status]]);
    answer = await repeat(server, one, status); // the later checks need it
  }
  if (answer.status !== status) throw new Error(`${server.url}: ${one.user || 'admin'} ${one.verb} ${one.path}: ${answer.status} ${answer.text}`);
  return answer.object;
}
const get = (server, path) => must(server, { verb: 'GET', path }, 200);
const create = (path, object) => onBoth(s => must(s, { verb: 'POST', path, body: JSON.stringify(object) }, 201));

// --- built-in roles and bindings ---

const subjects = binding =>
  (binding.subjects || []).map(s => `${binding.roleRef.kind} ${binding.roleRef.name} to ${s.kind} ${s.namespace ? `${s.namespace}/` : ''}${s.name}`);

async function compareBuiltIn(kind, plural, facts) {
  const [real, ours] = await onBoth(
    async s =>
      new Map((await get(s, `${RBAC}/${plural}`)).items.map(o => [[o.metadata.namespace, o.metadata.name].filter(Boolean).join('/'), new Set(facts(o))])),
  );
  for (const name of new Set([...real.keys(), ...ours.keys()])) {
    if (!wanted(`${kind} ${name}`)) continue;
    const sides = [real.get(name), ours.get(name)];
    const all = [...new Set(sides.flatMap(side => [...(side ?? [])]))].map(fact => [fact, ...sides.map(side => (side?.has(fact) ? 'yes' : 'no'))]);
    if (all.length === 0) all.push(['exists', ...sides.map(side => (side ? 'yes' : 'no'))]);
    check(
      `${kind} ${name}`,
      all.filter(([, a, b]) => a !== b),
    );
  }
}

async function compareAllBuiltIn() {
  for (
    const end = Date.now() + 60000;
    ;
    await new Promise(resolve => {
      setTimeout(resolve, 100);
    })
  ) {
    // view → edit → admin
    const admin = permissions(await get(servers[0], `${RBAC}/clusterroles/admin`));
    if (['get core:pods', 'create core:pods', 'create rbac.authorization.k8s.io:roles'].every(p => admin.includes(p))) break;
    if (Date.now() > end) throw new Error('kube-controller-manager has not aggregated the role admin');
  }
  await compareBuiltIn('ClusterRole', 'clusterroles', permissions);
  await compareBuiltIn('Role', 'roles', permissions);
  await compareBuiltIn('ClusterRoleBinding', 'clusterrolebindings', subjects);
  await compareBuiltIn('RoleBinding', 'rolebindings', subjects);
}

// --- objects and identities ---

const samples = new Map(
  read('requests/smallest.txt')
    .flat()
    .map(request)
    .map(r => [r.path.replace('/namespaces/default/', '/'), r.body]),
);

// The sample of a resource, changed so that it neither hinders other requests nor names a server that would be called.
function sample(resource, namespace) {
  const text =
    samples.get(`${resource.root}/${resource.name}`) || JSON.stringify({ apiVersion: resource.apiVersion, kind: resource.kind, metadata: { name: 'x' } });
  const o = JSON.parse(text.replaceAll('"namespace":"default"', `"namespace":"${namespace}"`));
  delete o.webhooks;
  if (o.kind === 'IPAddress') Object.assign(o, { metadata: { name: '192.0.2.7' }, spec: { parentRef: { resource: 'services', name: 'x' } } });
  if (o.kind === 'ServiceCIDR') o.spec = { cidrs: ['198.51.100.0/24'] };
  if (o.kind === 'VolumeAttributesClass') Object.assign(o, { driverName: 'x', parameters: { a: 'b' } });
  if (o.kind === 'ResourceSlice') o.spec = { driver: 'x', nodeName: 'x', pool: { name: 'x', generation: 1, resourceSliceCount: 1 } };
  if (o.kind === 'ResourceClaim') o.spec = { devices: {} };
  if (o.kind === 'ResourceClaimTemplate') o.spec = { spec: { devices: {} } };
  if (o.kind === 'APIService') delete o.spec.service;
  if (o.kind === 'ResourceQuota') o.spec = {};
  if (o.kind === 'VolumeAttachment') o.spec.nodeName = 'x';
  if (o.kind === 'PersistentVolume') o.spec.claimRef = { namespace: OWN, name: 'x' };
  if (o.kind === 'Pod' && namespace === OWN) {
    const sources = [{ secret: { secretName: 'x' } }, { configMap: { name: 'x' } }, { persistentVolumeClaim: { claimName: 'x' } }];
    Object.assign(o.spec, { nodeName: 'x', serviceAccountName: 'x', volumes: sources.map((source, i) => ({ name: `v${i}`, ...source })) });
  }
  return o;
}

// All resources of both servers. `served` counts the servers that have one.
async function discover() {
  const all = new Map();
  for (const s of servers) {
    const versions = ['v1', ...(await get(s, '/apis')).groups.flatMap(g => g.versions.map(v => v.groupVersion))];
    for (const apiVersion of versions) {
      const root = `/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}`;
      for (const r of (await get(s, root)).resources) {
        const [name, subresource] = r.name.split('/'),
          before = all.get(`${root}/${r.name}`) || { verbs: [], served: 0 };
        all.set(`${root}/${r.name}`, {
          root,
          apiVersion,
          name,
          subresource,
          kind: r.kind,
          namespaced: r.namespaced,
          verbs: [...new Set([...before.verbs, ...r.verbs])],
          served: before.served + 1,
        });
      }
    }
  }
  return all;
}

const collection = (resource, namespace) => `${resource.root}${resource.namespaced && namespace ? `/namespaces/${namespace}` : ''}/${resource.name}`;

async function createSamples(resources) {
  const last = r => Number(r.name === 'pods'); // a pod needs its ServiceAccount
  const stored = [...resources.values()].filter(r => !r.subresource && r.served === 2 && r.verbs.includes('create') && r.verbs.includes('get'));
  for (const r of stored.sort((a, b) => last(a) - last(b)))
    for (const namespace of r.namespaced ? [OWN, OTHER] : [OWN]) {
      const o = sample(r, namespace),
        path = collection(r, namespace);
      if ((await send(servers[0], { verb: 'GET', path: `${path}/${o.metadata.name}` })).status === 404) await create(path, o); // else another version has it
    }
}

const VERBS = ['get', 'list', 'watch', 'create', 'update', 'patch', 'delete', 'deletecollection'];
const rule = (resources, verbs, more) => ({ apiGroups: ['*'], resources, verbs, ...more });

// keelson's controllers share one user. Its counterpart is that user together with the roles of all controllers' ServiceAccounts.
async function uniteControllers(real) {
  const roles = (await get(real, `${RBAC}/clusterroles`)).items.map(role => role.metadata.name);
  for (const name of roles.filter(role => role.startsWith('system:controller:'))) {
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name };
    const binding = { metadata: { name: `rights-${name}` }, roleRef, subjects: [{ kind: 'User', name: 'system:kube-controller-manager' }] };
    await must(real, { verb: 'POST', path: `${RBAC}/clusterrolebindings`, body: JSON.stringify(binding) }, 201);
  }
}

// `token`: per server, where it is not the name. `local`: the identity has rights in OWN that it lacks in OTHER.
async function createIdentities() {
  const bind = (name, role, namespace, subject = { kind: 'User', name }) =>
    create(`${RBAC}/${namespace ? `namespaces/${namespace}/rolebindings` : 'clusterrolebindings'}`, {
      metadata: { name: `rights-${name}` },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
      subjects: [subject],
    });
  const grant = async (name, rules, ...where) => {
    await create(`${RBAC}/clusterroles`, { metadata: { name: `rights-${name}` }, rules });
    await bind(name, `rights-${name}`, ...where);
  };
  const local = { view: 'view', edit: 'edit', nsadmin: 'admin', nsowner: 'cluster-admin' };
  for (const [name, role] of Object.entries(local)) await bind(name, role, OWN);
  await grant('account', [rule(['*'], ['*'], { resourceNames: ['x'] })], OWN, { kind: 'ServiceAccount', namespace: OWN, name: 'x' });
  await grant('subresources', [rule(['*/status', '*/scale', 'pods/*'], ['*'])]);
  for (const verb of VERBS) await grant(verb, [rule(['*'], [verb]), { nonResourceURLs: ['*'], verbs: [verb] }]);
  const token = (await create(`/api/v1/namespaces/${OWN}/serviceaccounts/x/token`, { spec: {} })).map(o => o.status.token);

  // The caches of both servers have seen the last role, the last bindings of both scopes, and the pod.
  await onBoth(async (s, i) => {
    await must(s, { user: 'deletecollection', verb: 'DELETE', path: `/api/v1/namespaces/${OWN}/secrets?dryRun=All` }, 200);
    await must(s, { user: token[i], verb: 'GET', path: `/api/v1/namespaces/${OWN}/secrets/x` }, 200);
    await must(s, { user: 'node', verb: 'GET', path: '/api/v1/persistentvolumes/x' }, 200);
  });
  return [
    ...[...Object.keys(local), 'node'].map(name => ({ name, local: true })),
    { name: 'account', token, local: true },
    ...['anonymous', 'nobody', 'subresources', 'scheduler', 'controllers', 'proxy', ...VERBS].map(name => ({ name })),
  ];
}

// --- the table ---

// The bodies of subresources that are created; the others take the object that a GET of them returns.
const posted = {
  binding: { apiVersion: 'v1', kind: 'Binding', metadata: { name: 'x' }, target: { name: 'x' } },
  eviction: { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'x' } },
  token: { spec: {} },
};

// The requests for one resource in one namespace: { verb, path, bodies (per server), headOnly, reload (where an update's body came from) }.
async function requestsFor(r, parent, namespace) {
  const fresh = sample(parent, namespace),
    name = (fresh.metadata || {}).name || 'x',
    all = collection(r, namespace);
  const suffix = r.subresource ? `/${r.subresource}${r.subresource === 'proxy' ? '/' : ''}` : '',
    one = `${all}/${name}${suffix}`,
    absent = `${all}/new${suffix}`;
  const same = o => servers.map(() => JSON.stringify(o));
  const renamed = fresh.metadata && fresh.metadata.name === 'x' ? { ...fresh, metadata: { ...fresh.metadata, name: 'new' } } : fresh;
  const current = await onBoth(async s => {
    const answer = await send(s, { verb: 'GET', path: r.subresource === 'scale' ? one : `${all}/${name}` });
    return answer.status === 200 ? answer.text : JSON.stringify(fresh);
  });
  const dry = 'dryRun=All',
    apply = `${dry}&fieldManager=rights&force=true`,
    none = 'labelSelector=absent',
    named = `fieldSelector=metadata.name%3D${name}`;
  const identity = text => (({ apiVersion, kind }) => JSON.stringify({ apiVersion, kind, metadata: { name } }))(JSON.parse(text));
  const lists = (query, headOnly) =>
    [all, ...(r.namespaced && namespace === OWN ? [collection(r)] : [])].flatMap(path =>
      [none, named].map(selector => ({ verb: 'GET', path: `${path}?${selector}${query}`, headOnly })),
    );
  // A write to an absent object is authorized as a create, too, but only by a server that has the resource.
  const upsert = one => (r.subresource || r.served < 2 || renamed === fresh ? [] : [{ ...one, bodies: same(renamed) }]);
  const byVerb = {
    get: [{ verb: 'GET', path: one }],
    list: lists('', false),
    watch: [...lists('&watch=true', true), { verb: 'GET', path: `${all.replace(r.root, `${r.root}/watch`)}/${name}`, headOnly: true }],
    create: [{ verb: 'POST', path: `${r.subresource ? one : all}?${dry}`, bodies: same(posted[r.name === 'bindings' ? 'binding' : r.subresource] || renamed) }],
    update: [
      { verb: 'PUT', path: `${one}?${dry}`, bodies: current, reload: r.subresource === 'scale' ? one : `${all}/${name}` },
      ...upsert({ verb: 'PUT', path: `${absent}?${dry}` }),
    ],
    patch: [
      { verb: 'MERGE', path: `${one}?${dry}`, bodies: same({ metadata: { annotations: { rights: 'changed' } } }) },
      ...(r.served < 2 ? [] : [{ verb: 'APPLY', path: `${one}?${apply}`, bodies: current.map(identity) }]),
      ...upsert({ verb: 'APPLY', path: `${absent}?${apply}` }),
    ],
    delete: [{ verb: 'DELETE', path: `${one}?${dry}` }],
    deletecollection: [{ verb: 'DELETE', path: `${all}?${dry}&${named}` }],
  };
  return r.verbs.flatMap(verb => {
    if (!byVerb[verb]) throw new Error(`${all}: no request for the verb ${verb}`);
    return byVerb[verb];
  });
}

const PATHS = [
  '/',
  '/api',
  '/api/v1',
  '/apis',
  '/apis/apps/v1',
  '/version',
  '/healthz',
  '/livez',
  '/readyz',
  '/healthz/ping',
  '/livez/ping',
  '/readyz/ping',
  '/metrics',
  '/metrics/slis',
  '/openapi/v3',
  '/.well-known/openid-configuration',
  '/openid/v1/jwks',
  '/logs/',
  '/debug/pprof/',
  '/debug/state',
  '/ui/',
  '/absent',
];

const verdict = status => (status === 401 || status === 403 ? 'refused' : status < 300 ? 'allowed' : 'failed');

// `authorizationOnly`: only one server has the endpoint, so that only a refusal can be compared.
function differences(real, ours, authorizationOnly) {
  const isAuthorized = [real, ours].every(({ status }) => verdict(status) !== 'refused');
  return real.status === ours.status || (authorizationOnly && isAuthorized && ours.status < 500) ? [] : [['status', real.status, ours.status]];
}

async function compareTable(resources, identities) {
  const rows = [];
  const add = (requests, who, authorizationOnly) => rows.push(...who.flatMap(identity => requests.map(r => ({ ...r, identity, authorizationOnly }))));
  for (const r of resources.values())
    for (const namespace of r.namespaced ? [OWN, OTHER] : [OWN])
      add(
        await requestsFor(r, resources.get(`${r.root}/${r.name}`), namespace),
        identities.filter(i => i.local || namespace === OWN),
        r.served < 2,
      );
  add(
    PATHS.map(path => ({ verb: 'GET', path })),
    identities,
    true,
  );
  const queue = rows.values();
  await Promise.all(
    Array.from({ length: AT_ONCE }, async () => {
      for (const { identity, bodies, reload, authorizationOnly, ...r } of queue) {
        const name = `${identity.name} ${r.verb} ${r.path}`;
        if (!wanted(name)) continue;
        const answers = await onBoth(async (s, i) => {
          const one = { ...r, user: identity.token ? identity.token[i] : identity.name };
          let body = bodies && bodies[i];
          let answer = await send(s, { ...one, body });
          for (let n = 0; reload && answer.status === 409 && n < 5; n++) {
            // A conflict is right only if the server has written the object's status since it was read.
            const current = await get(s, reload);
            if (current.metadata.resourceVersion === JSON.parse(body).metadata.resourceVersion) break;
            body = JSON.stringify(current);
            answer = await send(s, { ...one, body });
          }
          return answer;
        });
        if (answers.some(a => a.status === 401)) throw new Error(`${name}: the identity is not authenticated`);
        tally[verdict(answers[0].status)]++;
        check(name, differences(...answers, authorizationOnly));
      }
    }),
  );
}

// --- the cases ---

async function compareCases() {
  for (const lines of read('rights_cases.txt').filter(block => block.some(line => wanted(`CASE ${line}`))))
    for (const line of lines) {
      const [, rest, user, group] = line.match(/^(.*?)(?: AS (\S+)(?: IN (\S+))?)?$/),
        r = request(rest);
      const headers = { ...(user && { 'Impersonate-User': user }), ...(group && { 'Impersonate-Group': group }) };
      const [real, ours] = await onBoth(async s => {
        let { body } = r;
        for (const [mark, path] of r.body.matchAll(/<uid:([^>]+)>/g)) body = body.replace(mark, (await get(s, path)).metadata.uid);
        return sendUntil(s, { ...r, body, headers, headOnly: r.path.includes('watch') }, r.wanted);
      });
      if (r.wanted && real.status !== r.wanted) throw new Error(`${line}: kube-apiserver responds with ${real.status} ${real.text}`);
      check(`CASE ${line}`, differences(real, ours, false));
    }
}

async function main() {
  const began = Date.now();
  await compareAllBuiltIn();
  for (const name of [OWN, OTHER]) {
    await create('/api/v1/namespaces', { metadata: { name } });
    await create(`/api/v1/namespaces/${name}/serviceaccounts`, { metadata: { name: 'default' } });
  }
  const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  await create(crds, JSON.parse(samples.get(crds)));
  await onBoth(s => get(s, '/apis/example.com/v1/ws'));
  await onBoth(s => get(s, '/apis/example.com'));
  const resources = await discover();
  await createSamples(resources);
  await uniteControllers(servers[0]);
  await compareTable(resources, await createIdentities());
  await compareCases();

  const { open, failures } = new Accepted('rights_accepted.txt').verdict(found, { isWholeRun: !only });
  const failed = new Set(open.map(({ where }) => where)).size;
  console.log(
    `${resources.size} resources and subresources in ${Math.round((Date.now() - began) / 1000)} s. kube-apiserver allowed ${tally.allowed} requests of the table, refused ${tally.refused}` +
      ` and failed ${tally.failed} for other reasons. ${found.length - open.length} differences are accepted.`,
  );
  finish(failures.sort(), `${checks - failed} passed, ${failed + failures.length - open.length} failed`);
}
main();
