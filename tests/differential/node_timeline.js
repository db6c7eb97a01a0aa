// Runs one row of node_scenarios.js for node_observe.js, and records its marks, their times, the status and the Events.
// A mark is a line "MILLISECONDS WHO WHAT" in a file that the pod shares with the node.
'use strict';
const fs = require('fs');

const statuses = pod => [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
const holds = (pod, type) => pod.status?.conditions?.some(c => c.type === type && c.status === 'True') ?? false;
const withoutRepeats = list => list.filter((item, i) => item !== list[i - 1]);
const histories = { phase: pod => pod.status.phase, ready: pod => holds(pod, 'Ready') };

// A program that resists its signal marks "killed" again and again, so the last of those marks has the time.
function marks(run) {
  const lines = [...fs.readFileSync(`${run.directory}/marks`, 'utf8').matchAll(/^(\d+) (.*)$/gm)];
  const all = lines.map(([, ms, name]) => ({ ms: Number(ms), name }));
  return all.filter((mark, i) => !mark.name.endsWith(' killed') || !all.slice(i + 1).some(later => later.name === mark.name));
}

const events = async run => (await run.ask('GET', `/api/v1/namespaces/default/events?fieldSelector=involvedObject.uid=${run.uid}`)).json().items;

// A step returns false after a timeout.
const steps = {
  mark: (run, name, count = 1) => run.until(() => marks(run).filter(mark => mark.name === name).length >= count, name),
  ready: run => run.until(pod => holds(pod, 'Ready'), 'ready'),
  finished: run => run.until(run.isTerminated, 'finished'),
  restarts: (run, count) => run.until(pod => statuses(pod).some(s => s.restartCount === count), 'restarts'),
  exits: (run, name) => run.until(pod => statuses(pod).some(s => s.name === name && s.state.terminated), 'exits'),
  waits: (run, reason) => run.until(pod => statuses(pod).some(s => s.state.waiting?.reason === reason), reason),
  event: (run, reason) => run.until(async () => (await events(run)).some(event => event.reason === reason), reason),
  pause: (run, ms) => run.pause(ms),
  touch: (run, name) => fs.writeFileSync(`${run.directory}/${name}`, ''),
  patch: (run, subresource, body) => run.ask('PATCH', run.path + subresource, body),
  delete: run => run.ask('DELETE', run.path),
  restart: run => run.restartAgent(),
  killSandbox(run) {
    const hierarchy = fs.existsSync('/sys/fs/cgroup/cgroup.controllers') ? '' : 'pids';
    const cgroup = `/sys/fs/cgroup/${hierarchy}/${run.node.cgroup}/kubepods/besteffort/pod${run.uid}`;
    for (const child of fs.readdirSync(cgroup, { withFileTypes: true }).filter(entry => entry.isDirectory()))
      for (const pid of fs.readFileSync(`${cgroup}/${child.name}/cgroup.procs`, 'utf8').match(/\d+/g) ?? [])
        if (fs.readFileSync(`/proc/${pid}/comm`, 'utf8') === 'pause\n') process.kill(Number(pid), 'SIGKILL');
  },
};

function recordMarks(run, row, stepMarks) {
  const all = marks(run);
  for (const who of new Set(all.map(mark => mark.name.split(' ')[0]))) {
    const own = all.map(mark => mark.name).filter(name => name.startsWith(`${who} `));
    run.facts[`marks of ${who}`] = own.join(', ');
  }

  const at = name => [...all, ...stepMarks].find(mark => mark.name === name)?.ms;
  for (const [from, to, toleranceMs = 4000] of row.spans ?? []) run.facts[`ms from ${from} to ${to} ±${toleranceMs}`] = `${at(to) - at(from)}`;
}

function recordStatus(run, pod) {
  const stateOf = state =>
    Object.entries(state)
      .flatMap(([name, { reason, exitCode }]) => [name, reason ?? [], exitCode ?? []].flat())
      .join(' ');
  run.facts.phase = `${pod.status.phase} ${pod.status.reason ?? ''}`.trim();
  run.facts.order = statuses(pod)
    .map(s => s.name)
    .join(' ');
  for (const s of statuses(pod)) {
    run.facts[`state of ${s.name}`] = `${stateOf(s.state)}, ready ${s.ready}, ${s.restartCount} restarts, last ${stateOf(s.lastState)}`;
    run.facts[`${s.name}.image`] = s.image;
  }
}

// An error has the runtime's words, and a kubelet combines Events once ten of those have differed.
async function recordEvents(run) {
  for (const { type, reason, message, involvedObject } of await events(run)) {
    const text = message.replace(/^\(combined from similar events\): |(?<= state): .*/gs, '');
    const key = `Event ${type} ${reason} ${involvedObject.fieldPath ?? 'pod'}`;
    run.facts[key] = [...new Set([...(run.facts[key]?.split(' | ') ?? []), text])].sort().join(' | ');
  }
}

// `create` creates the pod and returns it. Returns the pod as it was last seen.
async function follow(row, run, create) {
  run.directory = `${run.node.work}/host/${row.name}`;
  fs.mkdirSync(run.directory);
  steps.touch(run, 'marks');

  const versions = [await create()];
  const unwatch = run.watch(versions[0], pod => versions.push(pod));
  const stepMarks = [];
  run.uid = versions[0].metadata.uid;
  for (const [name, ...values] of row.steps) {
    if ((await steps[name](run, ...values)) === false) break;
    stepMarks.push({ name, ms: Date.now() });
  }

  await run.node.restarted;
  await run.pause(2000); // Events lag behind the status, and their absence cannot be awaited
  unwatch();
  recordMarks(run, row, stepMarks);
  recordStatus(run, versions.at(-1));
  await recordEvents(run);
  for (const name of row.history ?? []) run.facts[`history of ${name}`] = withoutRepeats(versions.map(histories[name])).join(' ');
  return versions.at(-1);
}

module.exports = { follow };
