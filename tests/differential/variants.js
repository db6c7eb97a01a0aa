// Changes an object in one place after the other, at every field of kube-apiserver's published schema.
const { isDeepStrictEqual } = require('util');
const { servers, send } = require('./client');

/**
 * A variant is the changed value, the path of the change, and a short name for it.
 * @typedef {[any, string, string]} Variant
 * @typedef {(schema: any, value: any) => any[]} Candidates
 */

const skipped = ['apiVersion', 'kind', 'managedFields', 'resourceVersion', 'status', 'creationTimestamp', 'deletionTimestamp'];

/**
 * `absent` counts the objects around the value that did not exist.
 * @type {(context: {all: any, candidates: Candidates}, schema: any, value: any, absent: number) => Generator<Variant>}
 */
function* changed(context, schema, value, absent) {
  const one = schema.allOf ? schema.allOf[0] : schema;
  const s = one.$ref ? context.all[one.$ref.split('/').pop()] : one;
  for (const other of context.candidates(s, value)) if (!isDeepStrictEqual(other, value)) yield [other, '', JSON.stringify(other).slice(0, 12)];
  if (absent > 2) return;

  for (const [name, inner] of Object.entries(s.properties || {})) {
    const { [name]: own, ...rest } = value || {};
    if (skipped.includes(name) || (name === 'template' && !own) || (/^(not|(all|any|one)Of)$/.test(name) && absent > 0)) continue;
    if (own !== undefined) yield [rest, `.${name}`, 'dropped'];
    if (name === 'template') continue; // pods have it all
    for (const [v, where, what] of changed(context, inner, own, own === undefined ? absent + 1 : absent))
      yield [{ ...value, [name]: v }, `.${name}${where}`, what];
  }

  if (s.items && (!value || value.length > 0)) {
    const [first, ...rest] = value || [];
    for (const [v, where, what] of changed(context, s.items, first, absent)) yield [[v, ...rest], `[0]${where}`, what];
    if (value) yield [[first, ...value], '[0]', 'twice'];
  }
}

/** @type {(collection: string, object: any, candidates: Candidates) => Promise<Generator<Variant>>} */
async function variants(collection, object, candidates) {
  const [, version, , group = ''] = collection.match(/^\/(apis?\/(([^/]+)\/)?v\d+)/);
  const all = (await send(servers[0], { verb: 'GET', path: `/openapi/v3/${version}` })).object.components.schemas;
  const schema = Object.values(all).find(s => (s['x-kubernetes-group-version-kind'] || []).some(k => k.kind === object.kind && k.group === group));
  return changed({ all, candidates }, schema, object, 0);
}

module.exports = { variants };
