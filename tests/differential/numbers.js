// Sends numbers in many spellings to every type of numeric field, in every kind of request body. keelson must store the same text as
// kube-apiserver, or refuse it too. SEED selects the random numbers, and COUNT how many there are.
const { servers, send, repeat, Accepted, finish } = require('./client');

let state = Number(process.env.SEED ?? 1);
const below = n => (state = (state * 48271) % 2147483647) % n;
const pick = list => list[below(list.length)];
const digits = count => Array.from({ length: count }, (_, i) => (i ? below(10) : 1 + below(9))).join('');
function randomNumber() {
  const whole = pick(['0', digits(1 + below(3)), digits(1 + below(18))]);
  const fraction = pick(['', '.0', `.${digits(1 + below(3))}`, `.${digits(1 + below(18))}`]);
  const suffix = pick(['m', 'k', 'Ki', 'Mi', 'Gi']);
  if (whole.length < 4 && below(3) === 0) return `"${whole}${fraction}${suffix}"`;
  return pick(['', '', '', '-']) + whole + fraction + pick(['', '', `e${below(Math.max(1, 18 - whole.length))}`, `E-${below(12)}`]);
}

const inJson = `0 -0 -0.0 1 1.0 1e3 1E+3 0.1 0.05 0.3 0.8 1.1 1.10 1e-7 1e17 1e21 1e400 2147483647 2147483648 9007199254740993
  9223372036854775807 9223372036854775808 "5" "1.1Gi" "1e21" "0.123456789012345678Ei"`.split(/\s+/);
const onlyInYaml = `0x1F,0X1F,0o644,0O644,0644,089,0b11,0B11,-0x1F,0x,0x0x1,1_000,+5,.5,5.,1e,.inf,-.Inf,.nan,1:30,!!int "5",!!int x,!!float 5,
!!bool "yes",!!null "",! 5,!!str 5,!own 5`.split(/,\s*/);

// '#' stands for the number. `protobuf` encodes the spec, or is false if the number has no such form.
const SCHEMA = {
  type: 'object',
  properties: { integer: { type: 'integer' }, number: { type: 'number' }, any: { 'x-kubernetes-preserve-unknown-fields': true } },
};
const definition = (plural, openAPIV3Schema) => ({
  group: 'numbers.test',
  scope: 'Namespaced',
  names: { plural, kind: plural.toUpperCase().slice(0, -1) },
  versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
});
const varint = n => (n < 128n ? [Number(n)] : [Number(n & 127n) | 128, ...varint(n >> 7n)]);
function nested(number, ...parts) {
  const body = Buffer.concat(parts.map(part => Buffer.from(part)));
  return Buffer.concat([Buffer.from([number * 8 + 2, ...varint(BigInt(body.length))]), body]);
}
const integer = (number, text, bits) => /^\d+$/.test(text) && BigInt(text) < 2n ** bits && [number * 8, ...varint(BigInt(text))];
function definitionInProtobuf(text) {
  if (!Number.isFinite(Number(text))) return false;
  const maximum = Buffer.alloc(9, 9 * 8 + 1);
  maximum.writeDoubleLE(Number(text), 1);
  const version = nested(7, nested(1, 'v1'), [16, 1, 24, 1], nested(4, nested(1, nested(5, 'object'), maximum)));
  return Buffer.concat([nested(1, 'numbers.test'), nested(3, nested(1, 'news'), nested(4, 'NEW')), nested(4, 'Namespaced'), version]);
}
const custom = member => ({ type: 'numbers.test/v1 THING things', member, spec: { [member]: '#' }, isCustom: true });
const metric = { type: 'Pods', pods: { metric: { name: 'm' }, target: { type: 'AverageValue', averageValue: '#' } } };
const fields = {
  int32: { type: 'coordination.k8s.io/v1 Lease leases', member: 'leaseTransitions', spec: { leaseTransitions: '#' }, protobuf: text => integer(5, text, 31n) },
  int64: {
    type: 'storage.k8s.io/v1 CSIDriver csidrivers',
    isGlobal: true,
    member: 'nodeAllocatableUpdatePeriodSeconds',
    spec: { nodeAllocatableUpdatePeriodSeconds: '#' },
    protobuf: text => integer(9, text, 63n),
  },
  intOrString: { type: 'policy/v1 PodDisruptionBudget poddisruptionbudgets', member: 'minAvailable', spec: { minAvailable: '#' } },
  resource: {
    type: 'v1 ResourceQuota resourcequotas',
    member: 'cpu',
    spec: { hard: { cpu: '#' } },
    protobuf: text => nested(1, nested(1, 'cpu'), nested(2, nested(1, text.replace(/"/g, '')))),
  },
  quantity: {
    type: 'autoscaling/v2 HorizontalPodAutoscaler horizontalpodautoscalers',
    member: 'averageValue',
    spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' }, maxReplicas: 2, metrics: [metric] },
  },
  double: {
    type: 'apiextensions.k8s.io/v1 CustomResourceDefinition customresourcedefinitions',
    isGlobal: true,
    suffix: 's.numbers.test',
    member: 'maximum',
    spec: definition('NAMEs', { type: 'object', maximum: '#' }),
    protobuf: definitionInProtobuf,
  },
  customInteger: custom('integer'),
  customNumber: custom('number'),
  customAny: custom('any'),
  key: { ...custom('any'), spec: { any: { '#': 'v' } }, onlyYaml: true },
};

function requestFor(field, verb, number, name = ['POST', 'YAML', 'PROTOBUF'].includes(verb) ? 'new' : 'old') {
  const [apiVersion, kind, plural] = field.type.split(' ');
  const metadata = { name: name + (field.suffix ?? '') };
  const list = `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}/${field.isGlobal ? '' : 'namespaces/default/'}${plural}`;
  const path = ['POST', 'YAML', 'PROTOBUF'].includes(verb) ? list : `${list}/${metadata.name}`;
  if (verb === 'PROTOBUF') {
    const spec = field.protobuf?.(number);
    const parts = spec && [
      Buffer.from('k8s\0'),
      nested(1, nested(1, apiVersion), nested(2, kind)),
      nested(2, nested(1, nested(1, metadata.name)), nested(2, spec)),
    ];
    return parts && { verb, path, body: Buffer.concat(parts) };
  }
  const whole = verb === 'JSON' ? [{ op: 'add', path: '/spec', value: field.spec }] : { apiVersion, kind, metadata, spec: field.spec };
  const text = JSON.stringify(whole, null, 1).replace('"#"', `${number} `).replace('NAMEs', `${name}s`).replace('NAME', name.toUpperCase());
  return { verb, path, body: verb === 'YAML' || verb === 'APPLY' ? `---\n${text}` : text };
}

// JSON.parse would round the number.
const outcome = (field, { status, text }) => (status >= 400 ? 'refused' : (text.match(`"${field.member}":(\\{[^}]*\\}|[^,}]*)`)?.[1] ?? 'absent'));

// A decimal quantity as its digits without zeros at the ends, and a power of ten.
function exactly(text) {
  const [, whole, fraction, exponent, suffix] = text.match(/^"(-?\d*)\.?(\d*)(?:[eE]([-+]?\d+))?([numkMGTPE]?)"$/) ?? [];
  if (whole === undefined) return text;
  const [, significant, zeros] = `${BigInt(whole + fraction)}`.match(/^(.*?)(0*)$/);
  return `${significant}e${Number(exponent ?? 0) + 3 * ('num kMGTPE'.indexOf(suffix || ' ') - 3) - fraction.length + zeros.length}`;
}

// The numbers are random, so an accepted difference says how its two values are related.
function relation(real, ours) {
  if (exactly(real) === exactly(ours)) return ', which is equal';
  return Number(real) === Number(ours) ? ', which is the same float' : '';
}

async function prepare() {
  const things = { ...fields.double, spec: definition('things', { type: 'object', properties: { spec: SCHEMA } }) };
  const ofEachKind = new Map(Object.values(fields).map(field => [field.type, field.isCustom ? { ...field, spec: {} } : field]));
  const requests = [requestFor(things, 'POST', '', 'thing'), ...[...ofEachKind.values()].map(field => requestFor(field, 'POST', '77', 'old'))];
  const paths = [];
  for (const one of requests) {
    const responses = await Promise.all(servers.map(server => repeat(server, one, 201)));
    for (const { status, text } of responses) if (status !== 201) throw new Error(`${one.path}: ${text}`);
    paths.unshift(`${one.path}/${responses[0].object.metadata.name}`);
  }
  return paths;
}

async function main() {
  const created = await prepare();
  const differences = [];
  let count = 0;
  for (const number of [...inJson, ...onlyInYaml, ...Array.from({ length: Number(process.env.COUNT ?? 40) }, randomNumber)])
    for (const [name, field] of Object.entries(fields))
      for (const verb of ['YAML', 'APPLY', ...(field.onlyYaml || onlyInYaml.includes(number) ? [] : ['POST', 'MERGE', 'JSON', 'STRATEGIC', 'PROTOBUF'])]) {
        const one = !(field.isCustom && verb === 'STRATEGIC') && requestFor(field, verb, number);
        if (!one) continue;
        one.path += `?dryRun=All&fieldManager=numbers${verb === 'APPLY' ? '&force=true' : ''}`;
        const responses = await Promise.all(servers.map(server => send(server, one)));
        const [real, ours] = responses.map(response => outcome(field, response));
        const difference = { where: `${name} ${verb} ${number}`, status: responses[1].status };
        count++;
        if (responses[1].status >= 500 && responses[0].status !== responses[1].status)
          differences.push({ ...difference, field: 'status', real: `${responses[0].status}`, here: `${responses[1].status}` });
        else if (real !== ours) differences.push({ ...difference, field: field.member, real, here: `${ours}${relation(real, ours)}` });
      }
  for (const path of created)
    for (const server of servers) {
      await send(server, { verb: 'DELETE', path });
      await repeat(server, { verb: 'GET', path }, 404);
    }
  const { open, failures } = new Accepted('numbers_accepted.txt').verdict(differences, { isWholeRun: !process.env.SEED && !process.env.COUNT });
  finish(failures, `numbers: ${count} requests, ${differences.length - open.length} accepted differences, ${open.length} others`);
}

main();
