// Finds the differences between a response of kube-apiserver and one of keelson.
const { createHash } = require('crypto');
const { isDeepStrictEqual } = require('util');
const { permissions } = require('./client');

// What must differ: times, uids, versions, and what was drawn or allocated.
const drawn = new Set(['uid', 'resourceVersion', 'continue', 'clusterIP', 'clusterIPs', 'nodePort', 'healthCheckNodePort']);

// A list without an order as an object. A repeated key stays visible.
function keyed(list, keyOf, contentOf = item => item) {
  const all = {};
  for (const item of list) all[keyOf(item) in all ? `${keyOf(item)} again` : keyOf(item)] = contentOf(item);
  return all;
}

function comparable(key, value) {
  if (drawn.has(key)) return undefined;
  if (!Array.isArray(value) || value.length === 0) return value;
  if (key === 'managedFields' && value.every(e => e.fieldsV1 && Object.keys(e.fieldsV1).length === 0)) return undefined;
  if (key === 'managedFields')
    return keyed(
      value,
      e => [e.manager.replace(/^\w+-(?=apiserver$)/, ''), e.operation, e.apiVersion, e.subresource].filter(Boolean).join('/'),
      ({ manager, fieldsType, fieldsV1 }) => ({ manager, fieldsType, ...fieldsV1 }),
    );
  if (/^(sub)?resources$/.test(key) && value.every(o => o.verbs)) return keyed(value, o => o.name ?? o.resource ?? o.subresource);
  if (value.every(o => o?.versions)) return keyed(value, group => group.name ?? group.metadata.name ?? 'core');
  if (key === 'rows' && value.length > 20) return keyed(value, row => row.cells[0]); // built-in objects, of which keelson has more
  if (key === 'versions' && value.every(o => o?.version)) return { order: value.map(o => o.version), ...keyed(value, o => o.version) };
  if (key === 'columnDefinitions') return value.map(({ description, ...column }) => column); // keelson has its own words
  if (key === 'paths' && typeof value[0] === 'string') return keyed(value, String, () => true);
  if (/[rR]ules$/.test(key) && value.every(o => o?.verbs) && this.incomplete !== undefined)
    return keyed([...new Set(permissions({ rules: value }))], String, () => true);
  if (key === 'rules' && this.metadata?.name?.startsWith('system:')) return keyed([...new Set(permissions(this))], String, () => true);
  return value;
}

function plain(text) {
  const same = text
    .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, 'TIME')
    .replace(/[0-9a-f]{8}-[0-9a-f-]{27}/g, 'UID')
    .replace(/(kube-api-access|"generated)-\w{5}/g, '$1')
    .replace(/\?hash=\w+/g, '?hash')
    .replace(/(?<=current: |in record \(|resourceVersion: ")\d+/g, 'REVISION')
    .replace(/0xc\w{9}/g, 'POINTER')
    .replace(/\b10\.96\.\d+\.\d+/g, 'ADDRESS')
    .replace(/"(\d+m)?\d+s"/g, '"AGE"')
    .replace(/("cells":\[[^\]]*)"\d+m"/g, '$1"AGE"') // a whole minute; elsewhere that is a quantity
    .replace(/\\"resourceVersion\\":\\"\d+\\"/g, '');
  const parse = one => JSON.parse(one, comparable);
  try {
    return parse(same);
  } catch {
    /* a watch: a line an event */
  }
  try {
    return same.trim().split('\n').map(parse);
  } catch {
    return same;
  }
}

// A long text ends in a digest of the whole, so that an entry of accepted.txt still fits only one value.
function abbreviated(text) {
  const line = text.replace(/(.)\1{19,}/g, (run, letter) => `<${run.length}${letter}>`).replaceAll('\n', '\\n');
  return line.length <= 160 || process.env.VERBOSE ? line : `${line.slice(0, 120)}…#${createHash('sha256').update(line).digest('hex').slice(0, 6)}`;
}
const short = v => (v === undefined ? '(absent)' : abbreviated(JSON.stringify(v)));

// Two messages, with … in place of the clauses that both begin or end with.
function differingClauses(...texts) {
  if (texts.includes('')) return texts.map(text => abbreviated(text) || '(absent)');
  const [a, b] = texts.map(text => text.split(/(?<=[:,] |\n)/));
  const most = Math.min(a.length, b.length) - 1;
  let head = 0;
  let tail = 0;
  while (head < most && a[head] === b[head]) head++;
  while (head + tail < most && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  return [a, b].map(clauses => abbreviated(`${head ? '…' : ''}${clauses.slice(head, clauses.length - tail).join('')}${tail ? '…' : ''}`));
}

// Yields [field, real, here] for each place where two values differ.
function* different(a, b, at = '') {
  if (isDeepStrictEqual(a, b)) return;
  const inside =
    a && b && typeof a === 'object' && typeof b === 'object' && Array.isArray(a) === Array.isArray(b) && (!Array.isArray(a) || a.length === b.length);
  if (!inside) yield [at || 'body', short(a), short(b)];
  else for (const k of new Set([...Object.keys(a), ...Object.keys(b)])) yield* different(a[k], b[k], Array.isArray(a) ? `${at}[${k}]` : `${at}.${k}`);
}

function* differentTexts(field, real, ours) {
  const beyond = (a, b) =>
    [...new Set(a)]
      .filter(text => !b.includes(text))
      .sort()
      .join(' + ');
  const texts = [beyond(real, ours), beyond(ours, real)];
  if (texts.some(Boolean)) yield [field, ...differingClauses(...texts)];
}

// Reduces Go's notation to what does not depend on Kubernetes' internal types: a field's path without the names of structs, and STRUCT
// for a printed object. The patched object in a message, and a diff after one, are such prints too.
function withoutGo(message = '') {
  const jsonPath = field => field.replace(/(^|\.)[A-Z]\w*/g, '');
  return message
    .replace(/Go struct field (\S+) of type \S+/, (_, field) => jsonPath(field))
    .replace(/(?<=Go value of type struct) \{.*?\}/, '')
    .replace(/^((?:Invalid|Duplicate|Unsupported) value: )(?:\{.*?\}|\[\{.*?\}\]|"\{.*\}")(?=: |$)/, '$1STRUCT')
    .replace(/\n(@@|[-+]) .*/s, '\nDIFF');
}

// A cause's reason is printed only if its message does not imply it.
const CAUSE_TEXTS = {
  FieldValueRequired: 'Required value',
  FieldValueInvalid: 'Invalid value',
  FieldValueNotSupported: 'Unsupported value',
  FieldValueDuplicate: 'Duplicate value',
  FieldValueForbidden: 'Forbidden',
  FieldValueTooLong: 'Too long',
  FieldValueTooMany: 'Too many',
  FieldValueNotFound: 'Not found',
};

// Causes have no order. A message that lists them is compared up to that list.
function* differentFailures(...both) {
  const causes = both.map(status => status.details?.causes ?? []);
  const describe = ({ reason, message }) => `${withoutGo(message)}${message?.startsWith(CAUSE_TEXTS[reason]) ? '' : ` (${reason})`}`;
  for (const field of new Set(causes.flat().map(cause => cause.field)))
    yield* differentTexts(`cause ${abbreviated(field ?? '')}`, ...causes.map(list => list.filter(cause => cause.field === field).map(describe)));
  yield* differentTexts(
    '.message',
    ...both.map(({ message }, i) => [withoutGo(causes[i].length > 0 ? message.replace(/(?<= is invalid): .*/s, '') : message)]),
  );
  yield* different(...both.map(status => ({ ...status, message: undefined, details: { ...status.details, causes: undefined } })));
}

function* compare(real, ours) {
  // With two different statuses, the fields or the message say why one server has refused.
  const why = ({ object }) => [...new Set(object.details?.causes?.map(cause => cause.field))].sort().join(' ') || withoutGo(object.message).split(': ').pop();
  if (real.status !== ours.status) return yield ['status', ...[real, ours].map(response => abbreviated(`${response.status} ${why(response)}`.trim()))];
  const [a, b] = [plain(real.text), plain(ours.text)];
  yield* a.status === 'Failure' && b.status === 'Failure' ? differentFailures(a, b) : different(a, b);
  const warnings = response => (response.warnings ?? '').split(/(?:^|, )299 - /).filter(Boolean);
  yield* differentTexts('warning', warnings(real), warnings(ours));
  yield* different(real.type, ours.type, 'Content-Type');
}

module.exports = { compare, different, keyed, short };
