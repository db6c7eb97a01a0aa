// What somebody does on the page at /ui: tests/e2e/api/page.sh.
//   node page_browser.js SERVER TOKEN      KUBECTL: the program; PICTURES: a folder for screenshots
'use strict';
const assert = require('node:assert');
const { execFileSync, spawnSync } = require('node:child_process');
const { setTimeout: pause } = require('node:timers/promises');
const { Browser } = require('../../support/browser.js');

const [server, token] = process.argv.slice(2);
const kubectl = (...args) => execFileSync(process.env.KUBECTL, args, { encoding: 'utf8' });
const step = text => console.log(`  ${text}`);

const row = name => `return [...document.querySelectorAll('.rows-body .row')].find(r => r.querySelector('.c-name').textContent === '${name}')?.innerText`;
const detail = text => `return document.getElementById('detail').innerText.includes(${JSON.stringify(text)})`;

// `keelson start` returns before the API server listens.
async function untilReady() {
  const end = Date.now() + 60000;
  while (spawnSync(process.env.KUBECTL, ['get', '--raw', '/readyz']).status !== 0) {
    assert.ok(Date.now() < end, 'the API server is not ready');
    await pause(50);
  }
}

async function story(b) {
  const picture = name => process.env.PICTURES && b.picture(`${process.env.PICTURES}/${name}.png`);
  await b.open(`${server}/ui`);
  await b.until('asked to sign in', 'return !document.getElementById("enter").hidden');
  await b.type('#token', 'nonsense');
  await b.click('#enter button');
  await b.until('refused', 'return document.getElementById("why-enter").textContent.includes("invalid or has expired")');
  await b.type('#token', token);
  await b.click('#enter button');
  await b.until('live', 'return document.getElementById("live").textContent === "live"');
  await b.until('the leader', 'return document.querySelector(".members .leader")?.textContent === "leader"');
  assert.equal(await b.run('return localStorage.length + document.cookie.length'), 0, 'the token is kept for the tab alone');
  await picture('overview');

  await b.run('location.hash = "#/pods"');
  await b.until('the list', 'return document.querySelector(".rows.pods .empty")?.textContent === "No pods here."');
  const script = 'i=0; while true; do i=$((i+1)); echo "line $i <i>of</i> it"; sleep 1; done';
  kubectl('run', 'talker', '--image=keelson/demo:1', '--command', '--', 'sh', '-c', script);
  step(`a pod is seen ${(await b.until('the pod', row('talker'))).ms} ms after kubectl has made it`);
  await b.until('it runs', `${row('talker')}?.includes('Running')`);

  await b.run('location.hash = "#/pods/default/talker"');
  await b.until('its log', 'return document.querySelector(".log")?.textContent.includes("line 2 <i>of</i> it")');
  await b.until('its events', detail('Started'));
  await picture('log');

  const large = { spec: { containers: [{ name: 'large', image: 'keelson/demo:1', resources: { requests: { cpu: '999' } } }] } };
  kubectl('run', 'large', '--image=keelson/demo:1', `--overrides=${JSON.stringify(large)}`);
  await b.until('why, in the list', `${row('large')}?.includes('Insufficient cpu')`);
  await b.run('location.hash = "#/pods/default/large"');
  await b.until('what it needs', detail('needs 999 CPU'));
  await b.until('what would help', detail('more CPU on node-1'));
  await picture('why');

  // What users write is text.
  const evil = '<img src=x onerror="document.title=1"><script>document.title=1</script>';
  const uid = kubectl('get', 'pod', 'large', '-o', 'jsonpath={.metadata.uid}');
  const event = {
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name: 'evil', annotations: { 'keelson.io/decision': JSON.stringify({ refused: [{ nodes: [evil], why: evil }], changes: [evil, {}] }) } },
    type: 'Warning',
    reason: 'FailedScheduling',
    message: evil,
    lastTimestamp: '2099-01-01T00:00:00Z',
    involvedObject: { kind: 'Pod', namespace: 'default', name: 'large', uid },
  };
  execFileSync(process.env.KUBECTL, ['create', '-f', '-'], { input: JSON.stringify(event), stdio: ['pipe', 'ignore', 'inherit'] });
  await b.until('the event, as text', detail(evil));
  assert.equal(await b.run('return document.querySelectorAll("#view img, #detail img, #view script, #detail script").length'), 0);
  assert.equal(await b.run('return document.title'), 'keelson');

  step('recent changes have the command that undoes them');
  kubectl('create', 'configmap', 'hidden');
  kubectl('create', 'deployment', 'mistake', '--image=x', '--replicas=0');
  kubectl('delete', 'deployment', 'mistake');
  await b.run('location.hash = "#/changes"');
  const command = 'return document.querySelector(".changes .bad code")?.textContent';
  await b.until('the deletion', `${command}?.includes('deployments.apps/mistake')`);
  assert.doesNotMatch(await b.run('return document.body.innerText'), /configmaps/, 'this user may not list them');
  await picture('changes');
  execFileSync(process.env.KEELSON, [...(await b.run(command)).split(' ').slice(1), '--yes'], { stdio: ['ignore', 'ignore', 'inherit'] });
  kubectl('get', 'deployment', 'mistake');
  await b.until('the undo', 'return document.querySelector(".changes").innerText.includes("created by an undo")');

  step('a telephone');
  await b.resize(390, 800);
  for (const [place, shown] of [
    ['', '.members'],
    ['nodes', '.nodes .row .meter'],
    ['workloads', '.rows.workloads'],
    ['pods', '.pods .row[href]'],
    ['events', '.events .row[href]'],
    ['changes', '.changes'],
    ['pods/default/talker', '.log'],
  ]) {
    await b.run(`location.hash = "#/${place}"`);
    await b.until(place, `return document.querySelector("${shown}")?.getBoundingClientRect().width > 0`);
    assert.ok(await b.run('return document.documentElement.scrollWidth <= innerWidth'), `/${place} is wider than the telephone`);
    await picture(`telephone-${place.replaceAll('/', '-') || 'overview'}`);
  }
  await b.resize(1280, 800);
  await b.click('#detail .close');
  await b.until('closed', 'return document.getElementById("detail").hidden');

  step('the apiserver ends and comes back');
  await b.run('location.hash = "#/pods/default/talker"');
  const log = text => `return [...document.querySelectorAll("#detail .hint")].some(e => e.textContent.includes("${text}"))`;
  await b.until('its log is live', log('Live.'));
  const complaints = await b.complaints();
  process.kill(Number(process.env.MASTER), 'SIGKILL');
  await b.until('it is told', 'return document.getElementById("live").textContent === "offline"');
  await b.until('the next request for its log fails, too', log('does not respond'));
  execFileSync(process.env.KEELSON, ['start', 'master-1', '--dir', process.env.CLUSTER_DIR], { stdio: 'ignore' });
  await untilReady();
  kubectl('delete', 'pod', 'large', '--wait');
  await b.until('live again, and as it is now', `return document.getElementById("live").textContent === "live" && !(() => { ${row('large')} })()`);
  await b.until('its log goes on', log('Live.'));

  const strange = complaints.filter(c => !/selfsubjectreviews.*40[13]/.test(c.message)); // before and by signing in
  assert.deepEqual(strange, []);
  const asked = await b.run('return performance.getEntriesByType("resource").map(e => new URL(e.name).origin)');
  assert.deepEqual([...new Set(asked)], [server], 'it asks nobody else');
  await b.click('#leave');
  await b.until('signed out', 'return !document.getElementById("enter").hidden && sessionStorage.length === 0');

  step('somebody who may see one namespace');
  kubectl('create', 'namespace', 'shop');
  kubectl('create', 'serviceaccount', 'dev', '-n', 'shop');
  kubectl('create', 'rolebinding', 'dev', '-n', 'shop', '--clusterrole=view', '--serviceaccount=shop:dev');
  kubectl('create', 'deployment', 'till', '--image=keelson/demo:1', '-n', 'shop');
  await b.type('#token', kubectl('create', 'token', 'dev', '-n', 'shop').trim());
  await b.click('#enter button');
  await b.until(
    'its pod alone',
    'return /^all 1$/.test(document.querySelector(".chips button")?.textContent) && document.querySelector(".rows-body .c-space").textContent === "shop"',
  );
  kubectl('run', 'large', '-n', 'shop', '--image=keelson/demo:1', `--overrides=${JSON.stringify(large)}`);
  await b.run('location.hash = "#/pods/shop/large"');
  await b.until('the counts by reason', detail('Insufficient cpu'));
  await b.until(
    'the decision is refused',
    'return performance.getEntriesByType("resource").some(e => /decision.*shop/.test(e.name) && e.responseStatus === 403)',
  );
  assert.equal(await b.run(detail('needs 999 CPU')), false, 'details of nodes');
}

(async () => {
  const b = await Browser.start();
  try {
    await story(b);
  } catch (e) {
    console.log(e.message);
    process.exitCode = 1;
  } finally {
    await b.close();
  }
})();
