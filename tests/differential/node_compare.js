// The steps of tests/differential/node that work on its table of pods. The environment has RESULTS, FILTER, SIDES, SHARD, SETTING and WORK.
//   images LAYOUT PROGRAM    adds the images to an OCI layout
//   missing SIDE             prints how many pods have no result for this side
//   observe SIDE PID CGROUP  runs those pods; PID is the node's agent, CGROUP its cgroup root
//   compare                  prints each difference from the kubelet that node_accepted.txt does not list, and the totals
'use strict';
const fs = require('fs');
const { Accepted, lineOf } = require('./client');
const images = require('./node_images');
const { observeAll } = require('./node_observe');
const table = require('./node_pods');

const { RESULTS, FILTER, SHARD, SETTING, WORK, SEED = '1' } = process.env;
const sides = process.env.SIDES.split(' ');
const [shard, shards] = (SHARD ?? '').split('/').map(Number);
const rows = (SHARD ? table.rows.filter(table.dependsOnHost).filter((_, i) => i % shards === shard - 1) : table.rows).filter(row =>
  new RegExp(FILTER).test(row.name),
);
const read = name => fs.readFileSync(`${__dirname}/${name}`, 'utf8');

// A result holds until something that it depends on changes.
const common = images.sha256(JSON.stringify([SETTING, read('node_probe.c'), images.layers, table.sharedObjects]));
const seedOf = side => (side === 'restarted' ? SEED : undefined);
const stamp = (side, row) =>
  images.sha256(JSON.stringify([common, process.env[side === 'kubelet' ? 'KUBELET_VERSION' : 'AGENT_DIGEST'], seedOf(side), row, table.manifest(row)]));
const file = (side, row) => `${RESULTS}/${side}/${row.name}.json`;
const result = (side, row) => (fs.existsSync(file(side, row)) ? JSON.parse(fs.readFileSync(file(side, row))) : {});
const timedOut = facts => Object.keys(facts).some(key => key.startsWith('timeout '));
// A restart loses the result of a postStart hook, as under a kubelet.
const rowsOf = side => rows.filter(row => side !== 'restarted' || !(row.alone || row.main?.lifecycle?.postStart));
const missing = side => rowsOf(side).filter(row => result(side, row).stamp !== stamp(side, row) || timedOut(result(side, row).facts));

// What has no defined order, or names a thing of one runtime. Key pattern, and the comparable form of the value.
const sorted = (text, separator) => text.split(separator).sort().join(separator);
const canonical = [
  [
    / self cgroup$/,
    value =>
      value
        .split('\\n')
        .filter(line => /:memory:|^0::/.test(line))
        .slice(0, 1)
        .join()
        .replace(/^\d+/, '')
        .replace(/(?<=podUID\/)[0-9a-f]{64}/, 'ID'),
  ],
  [/ self attr\/current$/, value => value.replace(/^\w+ \(unconfined\)/, 'unconfined')], // AppArmor 4 has such profiles for the runtimes
  [/ self [ug]id_map$/, value => value.replace(/\s+/g, ' ').replace(/^0 [1-9]\d*/, '0 BASE')],
  [/ cgroup devices\/devices.list$/, value => sorted(value, '\\n')],
  [/ content \/etc\/resolv.conf$/, value => value.replace(/(?<=options )[^\\]*/, options => sorted(options, ' '))],
  [
    / request$/,
    value =>
      value
        .split(' | ')
        .map(request => sorted(request.replace(/kube-probe\/[\d.]+/, 'kube-probe'), '\\x0d\\n'))
        .join(' | '),
  ],
  [/\.message$/, value => value.replace(/(?<=containerd-mount)\d+|\b[0-9a-f]{64}\b/g, 'ID')],
  [/\.image$/, value => value.replace(/(?<=probe\/)[0-9a-f]{12}/, 'HASH')],
  [/ content /, value => value.replace(/(?<=config\.seen=")[^"]+/, 'TIME')],
  [/ status SigIgn$/, value => (BigInt(`0x${value}`) & ~0x180000000n).toString(16)], // glibc's two internal signals, which its posix_spawn leaves ignored
  [/ mount \/(sys\/fs\/cgroup.*)?$/, value => value.replace(/ slave/g, '')], // nothing is mounted at their sources later
  [/ mount /, value => value.replace(/^(tmpfs .*?),mode=\d{4}(,gid=\d+)?/, '$1')], // set by an option or by chmod; the directory's own fact has them
  [/ file \/dev\/(loop\d+|pts\/\d+|shm\/.*)$/, () => undefined], // other programs on the machine add and remove these
];
const comparable = (key, value) =>
  canonical.reduce((text, [pattern, form]) => (text !== undefined && pattern.test(key) ? form(text) : text), value) ?? 'nothing';

const toleranceMs = key => key.split('±')[1] * (process.env.E2E_PATIENCE ?? 1);
const isAmong = (ours, real) => ours.split(' | ').every(text => real.split(' | ').includes(text));

// After a restart, grace periods and hooks begin again, back-offs are forgotten, and queued Events are lost.
// So only a back-off may be shorter, and no warning may be new.
function agreeAfterRestart(row, key, real, ours) {
  if (key.startsWith('ms ')) return row.name === 'time-back-off' || real - ours <= toleranceMs(key);
  if (key.startsWith('Event ')) return key.startsWith('Event Normal ') || ours === 'nothing' || isAmong(ours, real);
  return key === 'marks of hook' ? ours.startsWith(real) : agree(key, real, ours);
}

function agree(key, real, ours) {
  if (key.startsWith('ms ')) return Math.abs(real - ours) <= toleranceMs(key);
  return real === ours && !key.startsWith('timeout ');
}

const bytesOf = text =>
  Number.parseInt(text.slice(1), 10) * { '': 1, k: 1e3, M: 1e6, G: 1e9, Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30 }[text.match(/[a-zA-Z]*(?="$)/)[0]];

// A kubelet takes a pod's own `resources` from its spec, or from its cgroup while its copy of the pod is Running. The timing decides.
function isOtherForm(key, real, ours) {
  const [, status, amount] = key.match(/^((?:second\.)?\w+)\.resources\.(.*)/) ?? [];
  if (!amount) return false;
  const mayLackCgroup = /Succeeded|Failed/.test(real[`${status}.phase`]);
  if (real[key] === undefined) return mayLackCgroup && ['requests.cpu', 'limits.cpu', 'limits.memory'].includes(amount);
  if (ours[key] === undefined) return amount.endsWith('.ephemeral-storage') || (amount === 'requests.cpu' && real[key] === '"0"');
  return amount === 'limits.memory' && bytesOf(real[key]) === Math.floor(bytesOf(ours[key]) / 4096) * 4096;
}

function differences(side, row) {
  const real = result('kubelet', row).facts,
    ours = result(side, row).facts;
  // If the pod ran on one side only, only a timeout adds to that.
  const matters = key => real['status.phase'] === ours['status.phase'] || key === 'status.phase' || key.startsWith('timeout ');
  return [...new Set([...Object.keys(real), ...Object.keys(ours)])]
    .filter(key => matters(key) && !isOtherForm(key, real, ours))
    .map(key => [key, comparable(key, real[key]), comparable(key, ours[key])])
    .filter(([key, a, b]) => !(side === 'restarted' ? agreeAfterRestart(row, key, a, b) : agree(key, a, b)))
    .map(([field, a, b]) => ({ where: `${side} ${row.name}`, field, real: a, here: b }));
}

// "[containerd 1, cgroup v1] ENTRY" holds only where SETTING has each of these.
function acceptedList() {
  const name = 'node_accepted.txt';
  const holds = conditions => conditions.split(', ').every(condition => SETTING.split(', ').includes(condition));
  // An entry for other machines is still parsed, but it matches no pod and need not be used.
  const text = read(name).replace(/^\[([^\]]+)\] /gm, (prefix, conditions) => (holds(conditions) ? '' : `? ${prefix}`));
  if (/^(\[[^\]]+\] )?\? /m.test(read(name))) throw new Error(`${name}: this test has no races`);
  return new Accepted(name, { text, races: true });
}

function compare() {
  const accepted = acceptedList();
  let passed = 0,
    failed = 0,
    facts = 0;
  for (const side of sides)
    for (const row of rowsOf(side)) {
      const unknown = differences(side, row).filter(difference => !accepted.accepts({ ...difference, where: difference.where.replace(/^restarted/, 'own') }));
      unknown.forEach(difference => console.log(lineOf(difference)));
      facts += Object.keys(result('kubelet', row).facts).length;
      unknown.length === 0 ? passed++ : failed++;
    }
  for (const message of rows.length === table.rows.length && sides.includes('own') && sides.includes('containerd') ? accepted.unused() : []) {
    console.log(message);
    failed++;
  }
  console.log(`${rows.length} pods, ${facts} facts compared (${SETTING})`);
  console.log(`${passed} passed, ${failed} failed`);
  return failed === 0 && passed > 0;
}

async function main(step, ...words) {
  if (new Set(table.rows.map(row => row.name)).size !== table.rows.length) throw new Error('two pods have one name');
  if (step === 'images') images.write(words[0], rows, words[1], `${WORK}/layers`);
  if (step === 'missing') console.log(String(missing(words[0]).length));
  if (step === 'observe') {
    const [side, pid, cgroup] = words,
      kubeconfig = JSON.parse(fs.readFileSync(`${WORK}/kubeconfig.json`));
    fs.mkdirSync(`${RESULTS}/${side}`, { recursive: true });
    const restarts = { keelson: `${WORK}/${side}/bin/keelson`, cluster: process.env.CLUSTER_DIR, seed: seedOf(side) };
    await observeAll(missing(side), { kubeconfig, kubectl: process.env.KUBECTL, work: WORK, pid, cgroup, ...restarts }, (row, facts) =>
      fs.writeFileSync(file(side, row), JSON.stringify({ stamp: stamp(side, row), facts }, null, 1)),
    );
  }
  process.exitCode = step !== 'compare' || compare() ? 0 : 1;
}

main(...process.argv.slice(2)).catch(error => {
  console.error(error);
  process.exit(2);
});
