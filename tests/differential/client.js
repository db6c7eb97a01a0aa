// What the comparisons with kube-apiserver share: the two servers ($REAL, $OURS), the syntax of requests, and the lists of accepted differences.
const fs = require('fs'),
  http = require('http'),
  https = require('https'),
  path = require('path');
const { Replicas } = require('./replicas');
const servers = [process.env.REAL, process.env.OURS].filter(Boolean).map(url => {
  const client = url.startsWith('https') ? https : http;
  return { url, client, agent: new client.Agent({ keepAlive: true, maxSockets: 16 }) };
});
if (process.env.LAGGING) servers[1].replicas = new Replicas(servers[1], sendTo);

const as = kind => `application/json;as=${kind};v=v1;g=meta.k8s.io`;
const verbs = {
  // beside the methods of HTTP: method, type of the body, accepted types
  MERGE: ['PATCH', 'application/merge-patch+json'],
  JSON: ['PATCH', 'application/json-patch+json'],
  STRATEGIC: ['PATCH', 'application/strategic-merge-patch+json'],
  APPLY: ['PATCH', 'application/apply-patch+yaml'],
  YAML: ['POST', 'application/yaml'],
  PROTOBUF: ['POST', 'application/vnd.kubernetes.protobuf'],
  KEEP: ['POST', 'application/yaml'], // and it is not deleted afterwards
  TABLE: ['GET', , as('Table')],
  METADATA: ['GET', , as('PartialObjectMetadata')],
  METADATA_LIST: ['GET', , as('PartialObjectMetadataList')],
  DELETE_AS_TABLE: ['DELETE', , as('Table')],
  DELETE_AS_METADATA_LIST: ['DELETE', , as('PartialObjectMetadataList')],
  AGGREGATED: ['GET', , 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList'],
  IN_YAML: ['GET', , 'application/yaml'],
  IN_ZORK: ['GET', , 'application/zork'],
};

function request(line) {
  const [, wanted, user = 'admin', verb, where, body = ''] = line.match(/^(?:UNTIL (\d+) )?(?:([a-z]+) )?([A-Z_]+) (\S+) ?(.*)$/s);
  return { wanted: Number(wanted), user, verb, path: where, body: verb === 'YAML' || verb === 'KEEP' ? body : body.replace(/'/g, '"').replace(/`/g, "'") };
}

// The user's token is its name; `anonymous` sends none. With `headOnly` the connection is closed after the status, as a watch needs.
// With `until` it is closed once the body matches that pattern.
function sendTo(server, { user = 'admin', verb, path, body = '', headers: more = {}, headOnly = false, until }) {
  const [method, type = 'application/json', accept = 'application/json'] = verbs[verb] || [verb];
  const headers = { ...(user !== 'anonymous' && { Authorization: `Bearer ${user}` }), Accept: accept, 'User-Agent': 'differential', ...more };
  if (body) Object.assign(headers, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(body) });
  return new Promise((resolve, reject) => {
    const sent = server.client.request(server.url + path, { method, headers, agent: server.agent }, answer => {
      const parts = [];
      if (headOnly && answer.statusCode === 200) {
        resolve({ status: answer.statusCode, text: '', object: {} });
        return sent.destroy();
      }
      answer.on('data', part => {
        parts.push(part);
        const text = until && Buffer.concat(parts).toString();
        if (!until?.test(text)) return;
        resolve({ status: answer.statusCode, text, object: {} });
        sent.destroy();
      });
      answer.on('end', () => {
        const text = Buffer.concat(parts).toString();
        let object = {};
        try {
          object = JSON.parse(text);
        } catch {
          /* a watch, or no JSON */
        }
        resolve({ status: answer.statusCode, type: answer.headers['content-type'], warnings: answer.headers.warning, text, object });
      });
    });
    sent.on('error', e => reject(new Error(`${server.url}${path}: ${e.message}`)));
    sent.end(body);
  });
}

const send = (server, one) => (server.replicas ? server.replicas.send(one) : sendTo(server, one));

// Repeats a request until it gets the status `wanted`, for at most 20 seconds.
async function repeat(server, one, wanted) {
  const end = Date.now() + 20000;
  let answer = await send(server, one);
  while (wanted && answer.status !== wanted && Date.now() < end) {
    await new Promise(resolve => {
      setTimeout(resolve, 50);
    });
    answer = await send(server, one);
  }
  return answer;
}

// Gives a server's caches time to see an earlier write. Replicas get none, because that would hide their lag.
const sendUntil = (server, one, wanted) => (server.replicas ? send(server, one) : repeat(server, one, wanted));

// The blocks of a file in this directory, each as its lines without comments.
const read = file =>
  fs
    .readFileSync(path.join(__dirname, file), 'utf8')
    .split(/\n\s*\n/)
    .map(block => block.split('\n').filter(l => l && !l.startsWith('#')));

// What a role allows, as one string for each verb and target.
function permissions(role) {
  return (role.rules || []).flatMap(rule =>
    rule.verbs.flatMap(verb => [
      ...(rule.nonResourceURLs || []).map(url => `${verb} ${url}`),
      ...(rule.apiGroups || []).flatMap(group =>
        rule.resources.flatMap(resource => (rule.resourceNames || ['']).map(name => `${verb} ${group || 'core'}:${resource}${name && ` named ${name}`}`)),
      ),
    ]),
  );
}

// --- accepted differences ---

/**
 * `where` names the case. `status` is that of keelson's response, if there is one.
 * @typedef {{where: string, field: string, real: string, here: string, status?: number}} Difference
 */

/** @type {(difference: Difference) => string} */
const lineOf = ({ where, field, real, here }) => `${where} | ${field}: real ${real}, here ${here}`;

// Whether a regular expression has only literal text, groups, alternatives, optional parts and digits.
const enumerates = source => !/[.*+[{\\]|\(\?/.test(source.replace(/\\d(?:[+*]|\{[\d,]+\})?|\\\W/g, '_'));

// One part of an entry, as a regular expression for the whole part. `isWide(source, isLast)` refuses what is between « and ».
function partPattern(name, text, isWide) {
  const pieces = text.split(/«(.*?)»/);
  const isName = (piece, i) => /\w/.test(piece) && (i % 2 === 0 || !new RegExp(piece).test(''));
  const sources = pieces.map((piece, i) => {
    if (i % 2 === 0) return piece.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
    if (isWide(piece, !pieces.some((later, k) => k > i && isName(later, k)))) throw new Error(`${name} has the wildcard «${piece}»`);
    return `(?:${new RegExp(piece).source})`; // compiled alone, so that it cannot close the group
  });
  return new RegExp(`^${sources.join('')}$`, 's');
}

function parseEntry(line, races) {
  const [, race, where, field, real, here] = line.match(/^(\? )?(.+?) \| (.+?): real (.+), here (.+)$/) ?? [];
  if (!where) throw new Error('expected "CASE | FIELD: real VALUE, here VALUE"');
  if (race && !races) throw new Error('this test has no races, so every entry must be used');
  const parts = {
    where: partPattern('the case', where, () => false),
    field: partPattern('the end of the field', field, (source, isLast) => isLast && !enumerates(source)),
    real: partPattern("the counterpart's value", real, source => !enumerates(source)),
    here: partPattern("keelson's value", here, source => !enumerates(source)),
  };
  return { line, parts: Object.entries(parts), isOptional: Boolean(race), isUsed: false };
}

/**
 * A list of accepted differences. An entry is a line as lineOf() prints it, and the indented lines below some entries are their reason.
 * An entry is literal text, except for regular expressions between « and ». In the two values and at the end of the field, these may only
 * enumerate: «a|b», «(a)?», «\d+». With `races`, an entry after "? " need not be used.
 */
class Accepted {
  #name;
  #entries = [];

  constructor(name, { text = fs.readFileSync(path.join(__dirname, name), 'utf8'), races = false } = {}) {
    this.#name = name;
    const lines = text.split('\n');
    for (const [i, line] of lines.entries()) {
      if (!/^[^#\s]/.test(line)) continue;
      try {
        if (!/^ *[^#\s]/.test(lines[i + 1] ?? '')) throw new Error('the entry has no reason');
        this.#entries.push(parseEntry(line, races));
      } catch (error) {
        throw new Error(`${name}:${i + 1}: ${error.message}`);
      }
    }
  }

  /** Only the first matching entry counts as used, so that a redundant one is reported. @type {(difference: Difference) => boolean} */
  accepts(difference) {
    if (difference.status >= 500 || (difference.field === 'status' && /^5\d\d\b/.test(difference.here))) return false;
    const entry = this.#entries.find(({ parts }) => parts.every(([part, pattern]) => pattern.test(difference[part])));
    if (entry) entry.isUsed = true;
    return Boolean(entry);
  }

  /** A message for each entry that has accepted nothing. @type {() => string[]} */
  unused() {
    return this.#entries.filter(entry => !entry.isUsed && !entry.isOptional).map(entry => `UNUSED in ${this.#name}: ${entry.line}`);
  }

  /** The differences that no entry accepts, and a line for each failure. Only a run of all cases can show that an entry is unused. */
  verdict(differences, { isWholeRun }) {
    const open = differences.filter(difference => !this.accepts(difference));
    return { open, failures: [...open.map(lineOf), ...(isWholeRun ? this.unused() : [])] };
  }
}

// Exits only when the output is written, which a pipe may delay.
function finish(failures, summary) {
  process.stdout.write(`${[...failures, summary].join('\n')}\n`, () => process.exit(failures.length === 0 ? 0 : 1));
}

module.exports = { servers, request, send, repeat, sendUntil, read, permissions, lineOf, Accepted, finish };
