// Clients that change their own key of one ConfigMap in a loop, without a resourceVersion. They take the servers in turn.
// Prints the count of each status, and the number of keys that lack their writer's last value.
//   node concurrent_writers.js CA WRITERS ROUNDS SERVER…
'use strict';
const fs = require('fs');
const https = require('https');

const [ca, writers, rounds, ...servers] = process.argv.slice(2);
const agent = new https.Agent({ keepAlive: true, ca: fs.readFileSync(ca) });
const name = `shared-${process.pid}`;
/** @type {Record<string, number>} */
const statuses = {};
let slowest = 0;

/** @param {number} writer @param {string} type @param {object} data @returns {Promise<{status: number, body: string}>} */
function patch(writer, type, data) {
  const url = `${servers[writer % servers.length]}/api/v1/namespaces/default/configmaps/${name}?fieldManager=w${writer}`;
  const headers = { Authorization: 'Bearer admin', 'Content-Type': `application/${type}` };
  return new Promise((resolve, reject) => {
    const request = https.request(url, { method: 'PATCH', agent, headers }, response => {
      let body = '';
      response.on('data', part => (body += part));
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body }));
    });
    request.on('error', reject).end(JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data }));
  });
}

/** All begin with an apply, so they also race to create the object. @param {number} writer */
async function write(writer) {
  const types = ['apply-patch+yaml', 'merge-patch+json', 'strategic-merge-patch+json'];
  for (let round = 1; round <= Number(rounds); round++) {
    const began = Date.now();
    const { status } = await patch(writer, types[round === 1 ? 0 : writer % 3], { [`w${writer}`]: String(round) });
    statuses[status] = (statuses[status] ?? 0) + 1;
    slowest = Math.max(slowest, Date.now() - began);
  }
}

Promise.all(Array.from({ length: Number(writers) }, (_, i) => write(i))).then(async () => {
  const { data } = JSON.parse((await patch(0, 'merge-patch+json', {})).body);
  const lost = Number(writers) - Object.values(data).filter(value => value === rounds).length;
  console.log(`${JSON.stringify(statuses)} lost=${lost} slowest=${slowest}ms`);
  agent.destroy();
});
