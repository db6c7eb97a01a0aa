// Plays the scenarios of controllers_scenarios.js and controllers_generated.js to both clusters, many at once, and compares after each
// step. tests/differential/controllers starts it.
//
// A step is over when both sides agree and are quiet. A difference counts only when it has outlasted every timer of the controllers.
// Time is counted in round trips through both clusters' controllers, so a busy machine makes the test slower and no less patient.
// Kubernetes' own results depend on races, so a scenario with a difference is played again. keelson gets no second chance: Kubernetes
// must then produce the very result of keelson that had differed.
const { EventEmitter, once } = require('events');
const { setTimeout: pause } = require('timers/promises');
const { servers, Accepted, lineOf } = require('./client.js');
const { Cluster, pathOf } = require('./controllers_cluster.js');
const { generated, wakings, quotaMoves } = require('./controllers_generated.js');
const { scenarios } = require('./controllers_scenarios.js');
const { begin, deleteContent, deleteNamespace, herds, workload } = require('./controllers_steps.js');
const { viewOf, differences, pendingIn } = require('./controllers_view.js');

const setting = (name, fallback) => Number(process.env[name] ?? fallback);
const AT_ONCE = setting('AT_ONCE', 40);
const ATTEMPTS = setting('ATTEMPTS', 3);
const TICK_MS = 500; // at least
const TICKS_A_SECOND = 1000 / TICK_MS;
const PATIENCE = setting('PATIENCE', 50) * TICKS_A_SECOND;
const QUIET = 3; // Kubernetes' Job controller collects changes for a second
const TIMER = 180 * TICKS_A_SECOND; // the longest wait for a timer: a silent node, the collection of pods, a Job's backoff
const STEP = 400 * TICKS_A_SECOND;
const STALLED_MS = 300000;

const clusters = [new Cluster(servers[0], 40000), new Cluster(servers[1], 16000)]; // about a third of each one's grace period

const clock = new EventEmitter().setMaxListeners(0);
let now = 0;

// One tick: both ReplicaSet controllers have seen a change, and the test has seen their answer.
async function tick() {
  const scenes = clusters.map(cluster => cluster.open('default'));
  const path = pathOf('ReplicaSet', 'default');
  for (const cluster of clusters) await cluster.ask('POST', path, workload('ReplicaSet', { replicas: 0 }, { nodeSelector: {} }));
  const roundTrip = async (cluster, i) => {
    const { object } = await cluster.ask('MERGE', `${path}/w`, { spec: { minReadySeconds: now + 1 } });
    const deadline = Date.now() + STALLED_MS;
    while (scenes[i].objects.get('ReplicaSet').get('w')?.status.observedGeneration !== object.metadata.generation) {
      if (Date.now() > deadline) throw new Error(`the controllers of ${cluster.server.url} do not respond`);
      await pause(50);
    }
  };
  for (; ; now++) {
    await Promise.all([pause(TICK_MS), ...clusters.map(roundTrip)]);
    clock.emit('tick');
  }
}

// Passing states are checked against a copy, so that only a difference at the end of a step keeps its entry in use.
const [accepted, acceptedInPassing] = [0, 1].map(() => new Accepted('controllers_accepted.txt', { races: true }));

/** @typedef {import('./controllers_steps.js').Step} Step */
/** @typedef {import('./controllers_cluster.js').Scene} Scene */

/** @type {(cluster: Cluster, scene: Scene, kinds: string[]) => Promise<void>} */
async function wake(cluster, scene, kinds) {
  for (const kind of kinds)
    for (const name of scene.objects.get(kind).keys())
      await cluster.ask('MERGE', pathOf(kind, scene.id, name), { metadata: { labels: { resync: String(now) } } });
}

// Kubernetes misses some changes until its next resync: a taint that leaves a DaemonSet's pods in place, a pod that leaves a budget,
// and the end of a Service's unready pod. keelson's side gets no such help.
async function resyncReal(scene) {
  await wake(clusters[0], scene, ['DaemonSet', 'PodDisruptionBudget', 'Service']);
}

// On both sides the delay after a refused pod doubles up to 1000 seconds, and a new quota does not end it. The slower the machine,
// the longer the refusals have lasted by then.
async function endBackoff(scenes) {
  for (const [i, scene] of scenes.entries()) await wake(clusters[i], scene, ['ReplicaSet', 'ReplicationController', 'StatefulSet']);
}

/** Returns the differences that remain. @type {(scenes: Scene[], step: Step, hands: Record<string, any>[]) => Promise<string[]>} */
async function settle(scenes, step, hands) {
  const began = now;
  let [changed, changes, shown, found] = [began, '', '', []];
  for (;;) {
    await once(clock, 'tick');
    if (changes !== String(scenes.map(scene => scene.changes))) {
      changes = String(scenes.map(scene => scene.changes));
      const views = scenes.map(viewOf);
      const text = JSON.stringify(views.map(view => [...view]));
      if (text !== shown) [changed, shown, found] = [now, text, differences(views[0], views[1], scenes[0].set)];
    }
    const quiet = now - changed;
    if (quiet < QUIET && now - began < STEP) continue;
    const waits = scenes.flatMap((scene, i) => {
      const unseen = [...hands[i].written].some(([kind, version]) => clusters[i].versions.get(kind) < version);
      const why = unseen ? 'the watches are behind' : step.until && !step.until(scene) ? 'the awaited state has not come' : pendingIn(scene);
      return why ? [`${['real', 'ours'][i]}: ${why}`] : [];
    });
    const open = [...waits, ...new Set(found.filter(one => !acceptedInPassing.accepts(one)).map(lineOf))];
    if (open.length === 0) for (const one of found) accepted.accepts(one);
    if (open.length === 0 || quiet > (waits.length > 0 ? TIMER : PATIENCE)) return open;
    if (quiet % 10 === 5) await resyncReal(scenes[0]);
    if (quiet % 10 === 5 && hands[0].written.has('ResourceQuota')) await endBackoff(scenes);
    if (now - began >= STEP) return ['the clusters do not come to rest', ...open];
  }
}

/** @typedef {{outcomes: string, view: Map<string, string[]>}} Result what one side has made of a step */

/** @type {(real: Result, ours: Result, scene: Scene) => string[]} */
function unexplained(real, ours, scene) {
  if (real.outcomes !== ours.outcomes) return [`responses | real ${real.outcomes} | ours ${ours.outcomes}`];
  return differences(real.view, ours.view, scene.set)
    .filter(one => !acceptedInPassing.accepts(one))
    .map(lineOf);
}

/**
 * Returns the differences after the step. `disputed` has keelson's results of this step that Kubernetes has not produced in any play.
 * @type {(scenes: Scene[], step: Step, disputed: Set<Result>) => Promise<string[]>}
 */
async function playStep(scenes, step, disputed) {
  const hands = scenes.map((scene, i) => ({ cluster: clusters[i], scene, written: new Map(), outcomes: [] }));
  await Promise.all(hands.map(hand => step.run(hand)));
  const outcomes = hands.map(hand => hand.outcomes.join('; '));
  if (outcomes.every(text => /invalid/.test(text))) return [`the scenario is wrong: ${outcomes[0]}`];

  const open = await settle(scenes, step, hands);
  const [real, ours] = scenes.map((scene, i) => ({ outcomes: outcomes[i], view: viewOf(scene) }));
  disputed.add(ours);
  for (const result of disputed) {
    const lines = unexplained(real, result, scenes[0]);
    if (lines.length === 0) disputed.delete(result);
    open.push(...lines);
  }
  return [...new Set(open)];
}

let played = 0;
let steps = 0;

/** Returns the report of the first step with differences; empty if there is none. @type {(list: Step[], disputed: Set<Result>[]) => Promise<string[]>} */
async function play(list, disputed) {
  const id = `s${++played}x`;
  const scenes = clusters.map(cluster => cluster.open(id));
  const whole = [begin, ...list];
  let report = [];
  for (let i = 0; i < whole.length && report.length === 0; i++) {
    const open = await playStep(scenes, whole[i], disputed[i]);
    steps++;
    if (open.length > 0)
      report = [
        `${id} after: ${whole
          .slice(1, i + 1)
          .map(step => step.text)
          .join(' → ')}`,
        ...open.slice(0, 12).map(line => line.slice(0, 600)),
      ];
  }
  if (report.length > 0) await Promise.all(scenes.map((scene, i) => list.at(-1).run({ cluster: clusters[i], scene, written: new Map(), outcomes: [] })));
  for (const [i, scene] of scenes.entries()) {
    for (const name of scene.objects.get('Node').keys()) await clusters[i].ask('DELETE', pathOf('Node', '', name));
    clusters[i].close(scene);
  }
  return report;
}

async function main() {
  const only = new RegExp(process.argv[2] ?? '');
  const seeds = Array.from({ length: setting('SEEDS', 500) }, (_, i) => setting('SEED', 1) + i);
  const queue = [
    ...Object.entries(scenarios).map(([name, list]) => [name, [...list, deleteNamespace]]),
    ...Object.entries(require('./controllers_resources.js').resourceScenarios).map(([name, list]) => [name, [...list, deleteNamespace]]),
    ...quotaMoves().map(([name, list]) => [name, [...list, deleteContent]]),
    ...seeds.map(seed => [`seed ${seed}`, [...generated(seed), deleteContent]]),
  ].filter(([name]) => only.test(name));
  const count = { passed: 0, failed: 0, replayed: 0 };
  for (const cluster of clusters) {
    await cluster.ask('POST', pathOf('CustomResourceDefinition'), herds);
    await cluster.start();
  }
  tick();
  const player = async (_, n) => {
    for (let i = 0; i < n / 4; i++) await once(clock, 'tick');
    while (queue.length > 0) {
      const [name, list] = queue.shift();
      const disputed = [begin, ...list].map(() => new Set());
      let report = await play(list, disputed);
      for (let attempt = 1; attempt < ATTEMPTS && report.length > 0; attempt++) {
        console.log(`replay ${name}: ${report[1]}`);
        count.replayed += attempt === 1 ? 1 : 0;
        report = await play(list, disputed);
      }
      count[report.length > 0 ? 'failed' : 'passed']++;
      console.log(report.length > 0 ? `FAILED ${name}\n    ${report.join('\n    ')}` : `ok     ${name}`);
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, player));
  // One at a time, because the pods and nodes of another scenario would wake a waiting pod.
  for (const [name, list] of wakings()) if (only.test(name)) queue.push([name, [...list, deleteContent]]);
  await player(undefined, 0);
  for (const message of process.argv[2] ? [] : accepted.unused()) {
    console.log(`FAILED ${message}`);
    count.failed++;
  }
  console.log(`${steps} steps compared, ${count.replayed} scenarios replayed\n${count.passed} passed, ${count.failed} failed`);
  process.exit(count.failed > 0 || count.passed === 0 ? 1 : 0);
}

main();
