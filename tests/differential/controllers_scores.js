// Compares both schedulers on the clusters of controllers_placements.js: each plugin's score, the reasons of a pod that
// fits nowhere, and the victims of a preemption. tests/differential/controllers starts it, with kube-scheduler's log.
//
// keelson's decision has the scores of its best four nodes. A scheduler may see a pod before the last node, so a cluster
// that differs is played again with a pause before the first pod.
const fs = require('fs');
const { setTimeout: pause } = require('timers/promises');
const { servers } = require('./client.js');
const { Cluster, pathOf } = require('./controllers_cluster.js');
const { placement, fixtures } = require('./controllers_placements.js');

const NAMESPACE = 'scores';
const PLUGINS = 'TaintToleration NodeAffinity NodeResourcesFit PodTopologySpread InterPodAffinity ImageLocality NodeResourcesBalancedAllocation';
const SCORE = /"Plugin scored node for pod".* pod="\w+\/(\S+)" plugin="(\w+)" node="(\S+)" score=(\d+)/g;
const NODES_SHOWN = 4;
const PATIENCE_MS = 60000;
const SETTLE_MS = 2000;
const AT_ONCE = { gracePeriodSeconds: 0 };

const clusters = servers.map(server => new Cluster(server, 0));
const log = fs.openSync(process.argv[2], 'r');
const count = { passed: 0, failed: 0, replayed: 0, scores: 0, refusals: 0, preemptions: 0 };
const at = (kind, name) => pathOf(kind, NAMESPACE, name);

async function ask(cluster, verb, path, body) {
  const { status, object } = await cluster.ask(verb, path, body);
  if (status >= 300) throw new Error(`${verb} ${cluster.server.url}${path}: ${object.message}`);
  return object;
}

const both = (...request) => Promise.all(clusters.map(cluster => ask(cluster, ...request)));

/** Returns the first true result, or the last one. */
async function poll(read, limitMs = PATIENCE_MS) {
  for (let ms = 8; ; ms *= 2) {
    await pause(ms);
    const result = await read();
    if (result || ms > limitMs / 2) return result;
  }
}

async function build({ nodes, running, disruptionsAllowed }) {
  await both('MERGE', `${at('PodDisruptionBudget', 'replica')}/status`, { status: { disruptionsAllowed } });
  const addNode = async node => {
    await both('POST', at('Node'), node);
    await ask(clusters[1], 'MERGE', at('Node', node.metadata.name), { spec: node.spec }); // removes not-ready
  };
  const addPod = async pod => {
    await both('POST', at('Pod'), pod);
    await both('MERGE', `${at('Pod', pod.metadata.name)}/status`, { status: pod.status });
  };
  await Promise.all(nodes.map(addNode));
  await Promise.all(running.map(addPod));
}

async function outcome(cluster, name) {
  const { spec, status } = await ask(cluster, 'GET', at('Pod', name));
  if (spec.nodeName) return 'bound';
  if (status.nominatedNodeName) return `nominated for ${status.nominatedNodeName}`;
  return status.conditions?.[0].message.split('. ')[0];
}

/** Node → plugin → score. It is empty if only one node fits. */
function realScores(name) {
  const nodes = {};
  for (const [, pod, plugin, node, score] of fs.readFileSync(log, 'utf8').matchAll(SCORE)) if (pod === name) (nodes[node] ??= {})[plugin] = Number(score);

  // keelson gives no points for taints if no node has any.
  const all = Object.values(nodes);
  if (all.every(by => by.TaintToleration === 300)) for (const by of all) delete by.TaintToleration;
  return nodes;
}

async function compareScores(name) {
  const query = `${at('Event')}?fieldSelector=reason=Scheduled,involvedObject.name=${name}`;
  const event = await poll(async () => (await ask(clusters[1], 'GET', query)).items[0]);
  const { scores } = await ask(clusters[1], 'GET', `/keelson.io/v1/decision${at('Event', event.metadata.name)}`);
  const real = realScores(name);
  const fitting = Object.keys(real).length || 1;
  if (scores.length !== Math.min(fitting, NODES_SHOWN)) return [`nodes that fit: real ${fitting}, ours ${scores.length}`];
  if (fitting === 1) return [];

  const lines = [];
  for (const { node, by } of scores)
    for (const plugin of PLUGINS.split(' ')) {
      const [expected, got] = [real[node] && (real[node][plugin] ?? 0), by[plugin] ?? 0];
      if (expected !== got) lines.push(`${plugin} on ${node}: real ${expected}, ours ${got}`);
      count.scores++;
    }
  return lines;
}

async function compareVictims() {
  const leaving = list => list.items.filter(pod => pod.metadata.deletionTimestamp).map(pod => pod.metadata.name);
  let [real, ours] = ['', ''];
  const same = await poll(async () => {
    const before = real;
    [real, ours] = (await both('METADATA_LIST', at('Pod'))).map(list => leaving(list).join());
    return real !== '' && real === ours && real === before;
  }, PATIENCE_MS / 10);
  count.preemptions++;
  return same ? [] : [`victims: real ${real}, ours ${ours}`];
}

async function compare(name) {
  const [real, ours] = await Promise.all(clusters.map(cluster => poll(() => outcome(cluster, name))));
  if (!real || real !== ours) return [`real ${real} | ours ${ours}`];
  if (real === 'bound') return compareScores(name);
  if (real.startsWith('nominated')) return compareVictims();
  count.refusals++;
  return [];
}

async function play(seed, settleMs) {
  const cluster = placement(seed, `c${seed}-${settleMs}`);
  await build(cluster);
  await pause(settleMs);

  const report = [];
  for (const pod of cluster.pending) {
    const { name } = pod.metadata;
    await both('POST', at('Pod'), pod);
    report.push(...(await compare(name)).map(line => `${name}: ${line}`));
    await both('DELETE', at('Pod', name), AT_ONCE);
  }
  for (const kind of ['Pod', 'Node', 'Event']) await both('DELETE', at(kind), AT_ONCE);
  return report;
}

async function main() {
  await both('POST', at('Namespace'), { metadata: { name: NAMESPACE } });
  for (const [kind, name, rest] of fixtures) await both('POST', at(kind), { metadata: { name }, ...rest });

  const first = Number(process.env.SEED ?? 1);
  for (let seed = first; seed < first + Number(process.env.CLUSTERS ?? 1000); seed++) {
    let report = await play(seed, 0);
    if (report.length > 0) {
      console.log(`replay cluster ${seed}: ${report[0]}`);
      count.replayed++;
      report = await play(seed, SETTLE_MS);
    }
    count[report.length > 0 ? 'failed' : 'passed']++;
    if (report.length > 0) console.log(`FAILED cluster ${seed}\n    ${report.slice(0, 12).join('\n    ')}`);
  }

  for (const [kind, name] of fixtures) await both('DELETE', at(kind, name));
  console.log(`${count.scores} scores, ${count.refusals} refusals and ${count.preemptions} preemptions compared`);
  console.log(`${count.replayed} clusters replayed\n${count.passed} passed, ${count.failed} failed`);
  process.exit(count.failed > 0 ? 1 : 0);
}

main();
