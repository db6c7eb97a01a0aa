// Compares the OpenAPI documents of versions 2 and 3 whole, without their descriptions.
const { servers, send } = require('./client');
const { different, keyed } = require('./responses');

/** @type {(reference: string) => string} */
const lastPart = reference => reference.split('/').pop();

/** Omits descriptions, and the order of lists in which it means nothing. @type {(this: any, key: string, value: any) => any} */
function comparable(key, value) {
  if (key === 'description' && typeof value === 'string') return undefined;
  if (key === 'content') return { types: Object.keys(value).sort().join(' '), schemas: [...new Set(Object.values(value).map(one => JSON.stringify(one)))] };
  if (value?.allOf?.length === 1 && value.allOf[0].$ref) return { ...value.allOf[0], ...value, allOf: undefined };
  if (!Array.isArray(value)) return value;
  if (['enum', 'required', 'consumes', 'produces'].includes(key)) return value.slice().sort().join(' ');
  if (['oneOf', 'x-kubernetes-group-version-kind'].includes(key)) return value.map(one => JSON.stringify(one)).sort();
  return value;
}

/** Replaces each list of parameters by a map, with those of the path and the shared ones in place. @type {(document: any) => void} */
function inlineParameters(document) {
  const resolved = parameter => (parameter.$ref ? document.parameters[lastPart(parameter.$ref)] : parameter);
  for (const item of Object.values(document.paths)) {
    const common = item.parameters ?? [];
    delete item.parameters;
    for (const operation of Object.values(item))
      operation.parameters = keyed([...common, ...(operation.parameters ?? [])].map(resolved), p => `${p.in}:${p.name}`);
  }
  delete document.parameters;
}

/** The definitions, the operations and the rest of some documents, each by its name. @type {(server: any, paths: string[]) => Promise<Map<string, any>>} */
async function partsOf(server, paths) {
  const parts = new Map();
  for (const path of paths) {
    const { status, text } = await send(server, { verb: 'GET', path });
    if (status !== 200) continue;
    const document = JSON.parse(text, comparable);
    inlineParameters(document);

    const { paths: items, definitions, components: { schemas, ...components } = {}, info, ...rest } = document;
    for (const [name, schema] of Object.entries(definitions ?? schemas ?? {})) parts.set(`SCHEMA ${name}`, schema);
    for (const [url, item] of Object.entries(items)) for (const [method, operation] of Object.entries(item)) parts.set(`OPERATION ${method} ${url}`, operation);
    parts.set(`DOCUMENT ${path}`, { ...rest, ...components, title: info.title });
  }
  return parts;
}

/** @type {(server: any) => Promise<string[]>} */
const documentsOf = async server => Object.keys((await send(server, { verb: 'GET', path: '/openapi/v3' })).object.paths).map(p => `/openapi/v3/${p}`);

/** @type {(part: any) => string} */
const presence = part => (part === undefined ? '(absent)' : 'present');

/** Of a field or a default that only keelson publishes, its value does not matter. @type {(path: string, real: string, here: string) => object} */
function simplified(path, real, here) {
  const isAdded = real === '(absent)' && /^\.properties\.[^.]+(\.default)?$/.test(path);
  return { field: path.replace(/^\.properties/, ''), real, here: isAdded ? 'present' : here };
}

/** @returns {Promise<import('./client').Difference[]>} */
async function compareSchemas() {
  const found = [];
  const v3 = [...new Set((await Promise.all(servers.map(documentsOf))).flat())];
  for (const [version, paths] of Object.entries({ v2: ['/openapi/v2'], v3 })) {
    const [real, ours] = await Promise.all(servers.map(server => partsOf(server, paths)));
    if (real.size === 0) throw new Error(`kube-apiserver has no OpenAPI ${version}`);

    for (const name of new Set([...real.keys(), ...ours.keys()])) {
      const where = `${version} ${name.replace(/^SCHEMA .*\.(?=\w+\.\w+\.\w+$)/, 'SCHEMA ')}`;
      const [a, b] = [real.get(name), ours.get(name)];
      if (!a || !b) found.push({ where, field: 'itself', real: presence(a), here: presence(b) });
      else for (const difference of different(a, b)) found.push({ where, ...simplified(...difference) });
    }
  }
  return found;
}

module.exports = { compareSchemas };
