// The custom resource of versions.js: its three versions, the webhooks that convert and admit it, and random values for it.
/** @typedef {Record<string, any>} Tree */
/** @typedef {{group: string, converts: boolean, admits: boolean}} World a CRD, with or without each kind of webhook */
/** @typedef {(below: number) => number} Random */

const VERSIONS = ['v1', 'v2', 'v3'];
const string = { type: 'string' };
const integer = { type: 'integer' };
/** @type {(properties: Tree) => Tree} */
const object = properties => ({ type: 'object', properties });
/** @type {(key: string, value: string) => Tree} */
const keyed = (key, value) => ({
  type: 'array',
  'x-kubernetes-list-type': 'map',
  'x-kubernetes-list-map-keys': [key],
  items: { ...object({ [key]: string, [value]: integer }), required: [key] },
});
const list = { type: 'array', items: string };
const set = { ...list, 'x-kubernetes-list-type': 'set' };
const map = { type: 'object', additionalProperties: string };

/** @type {Record<string, {spec: Tree, status: Tree, scale: string[], selectable: string}>} */
const shapes = {
  v1: {
    spec: { host: string, port: integer, size: integer, tags: set, backends: keyed('name', 'weight'), env: map, legacy: string },
    status: { ready: integer, phase: string },
    scale: ['.spec.size', '.status.ready'],
    selectable: 'spec.host',
  },
  v2: {
    spec: {
      server: object({ host: string, port: integer }),
      replicas: integer,
      tags: set,
      backends: keyed('name', 'share'),
      options: map,
      mode: { ...string, default: 'auto' },
    },
    status: { replicas: integer, phase: string },
    scale: ['.spec.replicas', '.status.replicas'],
    selectable: 'spec.server.host',
  },
  v3: {
    spec: { address: string, scaling: object({ count: integer }), tags: list, targets: keyed('id', 'share'), options: map, mode: string },
    status: { count: integer, state: string },
    scale: ['.spec.scaling.count', '.status.count'],
    selectable: 'spec.mode',
  },
};

/** Without a conversion webhook the versions have the same fields, and one of them has a default.
 * @type {(world: World, version: string) => typeof shapes.v1} */
function shapeOf(world, version) {
  if (world.converts) return shapes[version];
  if (version !== 'v2') return shapes.v1;
  return { ...shapes.v1, spec: { ...shapes.v1.spec, legacy: { ...string, default: 'new' } }, selectable: 'spec.legacy' };
}

/** The column's name shows which definition a server uses.
 * @type {(world: World, storage: string, column: string, clientConfig: Tree) => Tree} */
const definition = (world, storage, column, clientConfig) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `widgets.${world.group}` },
  spec: {
    group: world.group,
    scope: 'Namespaced',
    names: { plural: 'widgets', kind: 'Widget' },
    conversion: world.converts ? { strategy: 'Webhook', webhook: { conversionReviewVersions: ['v1'], clientConfig } } : { strategy: 'None' },
    versions: VERSIONS.map(name => {
      const { spec, status, scale, selectable } = shapeOf(world, name);
      return {
        name,
        served: true,
        storage: name === storage,
        schema: { openAPIV3Schema: object({ spec: object(spec), status: object(status) }) },
        subresources: { status: {}, scale: { specReplicasPath: scale[0], statusReplicasPath: scale[1] } },
        selectableFields: [{ jsonPath: `.${selectable}` }],
        additionalPrinterColumns: [{ name: column, type: 'string', jsonPath: '.metadata.name' }],
      };
    }),
  },
});

// --- conversion, as a webhook with Go structs does it: a missing field becomes its zero value, or is left out if it is optional

/** @type {(value: any) => any} */
const omitEmpty = value => (value && Object.keys(value).length > 0 ? value : undefined);
/** @type {(items: Tree[] | undefined, from: string[], to: string[]) => Tree[] | undefined} */
const renamed = (items, from, to) => omitEmpty(items?.map(item => ({ [to[0]]: item?.[from[0]] ?? '', [to[1]]: item?.[from[1]] ?? 0 })));

/** @type {Record<string, (spec: Tree, status: Tree) => Tree>} */
const toHub = {
  v1: (s, t) => ({ ...s, replicas: s.size, backends: renamed(s.backends, ['name', 'weight'], ['name', 'share']), options: s.env, ...t }),
  v2: (s, t) => ({ ...s, ...s.server, ready: t.replicas, phase: t.phase }),
  v3: (s, t) => ({
    ...s,
    host: s.address?.split(':')[0],
    port: Number(s.address?.split(':')[1] ?? 0),
    replicas: s.scaling?.count,
    backends: renamed(s.targets, ['id', 'share'], ['name', 'share']),
    ready: t.count,
    phase: t.state,
  }),
};
/** @type {Record<string, (hub: Tree) => Tree>} */
const fromHub = {
  v1: h => ({
    spec: {
      host: h.host ?? '',
      port: h.port ?? 0,
      size: h.replicas ?? 0,
      tags: omitEmpty(h.tags),
      backends: renamed(h.backends, ['name', 'share'], ['name', 'weight']),
      env: omitEmpty(h.options),
      legacy: omitEmpty(h.legacy),
    },
    status: { ready: h.ready ?? 0, phase: omitEmpty(h.phase) },
  }),
  v2: h => ({
    spec: {
      server: { host: h.host ?? '', port: h.port ?? 0 },
      replicas: h.replicas ?? 0,
      tags: omitEmpty(h.tags),
      backends: renamed(h.backends, ['name', 'share'], ['name', 'share']),
      options: omitEmpty(h.options),
      mode: omitEmpty(h.mode),
    },
    status: { replicas: h.ready ?? 0, phase: omitEmpty(h.phase) },
  }),
  v3: h => ({
    spec: {
      address: `${h.host ?? ''}:${h.port ?? 0}`,
      scaling: { count: h.replicas ?? 0 },
      tags: omitEmpty(h.tags),
      targets: renamed(h.backends, ['name', 'share'], ['id', 'share']),
      options: omitEmpty(h.options),
      mode: omitEmpty(h.mode),
    },
    status: { count: h.ready ?? 0, state: omitEmpty(h.phase) },
  }),
};

/** `legacy` exists only in v1 and travels in an annotation. `mode` is lost in v1.
 * @type {(widget: Tree, apiVersion: string) => Tree} */
function convert(widget, apiVersion) {
  const from = widget.apiVersion.split('/')[1];
  const to = apiVersion.split('/')[1];
  const { legacy, ...annotations } = widget.metadata?.annotations ?? {};
  const hub = toHub[from](widget.spec ?? {}, widget.status ?? {});
  if (from !== 'v1') hub.legacy = legacy;
  if (to !== 'v1' && hub.legacy) annotations.legacy = hub.legacy;
  return { apiVersion, kind: widget.kind, metadata: { ...widget.metadata, annotations: omitEmpty(annotations) }, ...fromHub[to](hub) };
}

// --- admission

/** Each webhook is bound to one version. `patch` and `denies` get the object in that version.
 * @type {Record<string, {version: string, more?: Tree, patch?: (widget: Tree) => Tree[] | null, denies?: (widget: Tree) => boolean}>} */
const webhooks = {
  first: {
    version: 'v1',
    more: { reinvocationPolicy: 'IfNeeded' },
    patch: w => (w.spec?.port === 13 ? [{ op: 'replace', path: '/spec/port', value: 14 }] : null),
  },
  second: {
    version: 'v3',
    patch: w => (w.spec?.tags?.includes('c') && !w.spec.tags.includes('d') ? [{ op: 'add', path: '/spec/tags/-', value: 'd' }] : []),
  },
  exact: { version: 'v2', more: { matchPolicy: 'Exact' }, patch: () => [] },
  judge: { version: 'v2', denies: w => (w.spec?.server?.port ?? w.spec?.port) === 666 },
};

/** The webhook configurations, the policy and its binding, each with its collection.
 * @type {(world: World, clientConfig: (name: string) => Tree) => [string, Tree][]} */
function admission(world, clientConfig) {
  const metadata = { name: world.group };
  /** @type {(version: string, operations: string[], resources: string[]) => Tree[]} */
  const rules = (version, operations, resources) => [{ apiGroups: [world.group], apiVersions: [version], operations, resources }];
  /** @type {(mutating: boolean) => Tree[]} */
  const hooks = mutating =>
    Object.entries(webhooks)
      .filter(([, hook]) => Boolean(hook.patch) === mutating)
      .map(([name, hook]) => ({
        name: `${name}.example.com`,
        clientConfig: clientConfig(name),
        sideEffects: 'None',
        timeoutSeconds: 30,
        admissionReviewVersions: ['v1'],
        rules: mutating ? rules(hook.version, ['CREATE', 'UPDATE'], ['widgets']) : rules(hook.version, ['*'], ['widgets', 'widgets/status', 'widgets/scale']),
        ...hook.more,
      }));
  const validations = [
    { expression: "object.apiVersion.endsWith('/v1') && request.kind.version == 'v1'" },
    {
      expression: '!has(object.spec) || !has(object.spec.port) || object.spec.port < 1000',
      messageExpression: "'the port is too high in ' + request.requestKind.version",
    },
  ];
  return [
    ['mutatingwebhookconfigurations', { metadata, webhooks: hooks(true) }],
    ['validatingwebhookconfigurations', { metadata, webhooks: hooks(false) }],
    ['validatingadmissionpolicies', { metadata, spec: { matchConstraints: { resourceRules: rules('v1', ['CREATE', 'UPDATE'], ['widgets']) }, validations } }],
    ['validatingadmissionpolicybindings', { metadata, spec: { policyName: world.group, validationActions: ['Deny'] } }],
  ];
}

// --- values

/** A value for a schema, with about half of an object's fields. Few values exist, so that managers often agree or conflict.
 * @type {(random: Random, schema: Tree, name?: string) => any} */
function valueFor(random, schema, name = '') {
  /** @type {<T>(values: T[]) => T} */
  const pick = values => values[random(values.length)];
  const port = () => pick([80, 80, 80, 80, 81, 81, 81, 13, 13, 443, 666, 5000]);
  const keys = () => pick([['a'], ['b'], ['c'], ['a', 'b'], ['b', 'a'], ['c', 'a'], ['a', 'b', 'c']]);
  const key = schema['x-kubernetes-list-map-keys']?.[0];
  if (name === 'port') return port();
  if (name === 'address') return `${pick(['x', 'y'])}:${port()}`;
  if (schema.type === 'integer') return 1 + random(3);
  if (schema.type === 'string') return pick(['x', 'y']);
  if (schema.type === 'array') return keys().map(k => (key ? { ...valueFor(random, schema.items), [key]: k } : k));
  if (schema.additionalProperties) return Object.fromEntries(keys().map(k => [k, pick(['x', 'y'])]));
  const names = Object.keys(schema.properties);
  const always = pick(names);
  return Object.fromEntries(names.filter(n => n === always || random(3) === 0).map(n => [n, valueFor(random, schema.properties[n], n)]));
}

module.exports = { VERSIONS, object, map, shapeOf, definition, convert, webhooks, admission, valueFor };
