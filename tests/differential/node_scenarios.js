// The rows of node_pods.js that follow a pod through time. node_timeline.js runs them. Their further fields:
//   steps     [step, arguments…], in order. The status and the Events are recorded after the last one
//   spans     [from, to]: the time between two marks is compared. Containers, hooks and steps set marks
//   history   these values of the status are compared with all their changes: phase, ready
//   lastsMs   the side "restarted" kills the agent within this time after the pod's creation
'use strict';
const scenarios = [];
const volumeMounts = [{ name: 'marks', mountPath: '/marks' }];
const exec = steps => ({ exec: { command: ['/probe', '--do', `quiet;${steps}`] } });
const container = (name, steps, more) => ({
  name,
  image: '@IMAGE@',
  imagePullPolicy: 'Never',
  env: [{ name: 'PROBE', value: `quiet;${steps}` }],
  volumeMounts,
  ...more,
});
const sidecar = (name, steps, more) => container(name, steps, { restartPolicy: 'Always', ...more });
const eachSecond = (handler, more) => ({ ...handler, periodSeconds: 1, timeoutSeconds: 20, ...more });
const preStop = steps => ({ lifecycle: { preStop: exec(steps) } });

function scenario(name, steps, row) {
  const volumes = [{ name: 'marks', hostPath: { path: `@HOST@/time-${name}` } }];
  scenarios.push({ lastsMs: 5000, ...row, name: `time-${name}`, probe: `quiet;${steps}`, main: { volumeMounts, ...row.main }, spec: { volumes, ...row.spec } });
}

const runs = [['mark', 'main starts'], ['ready']];
const deleted = [['delete'], ['finished']];
const untilKilled = name => [`${name} signal 15`, `${name} killed`];

// --- stopping ---

for (const seconds of [0, 1, 8])
  scenario(`grace-${seconds}`, 'resist main', { spec: { terminationGracePeriodSeconds: seconds }, steps: [...runs, ...deleted], spans: [untilKilled('main')] });
scenario('hook-uses-grace', 'resist main', {
  spec: { terminationGracePeriodSeconds: 12 },
  main: preStop('mark hook runs;sleep 6000'),
  steps: [...runs, ...deleted],
  spans: [['hook runs', 'main signal 15'], untilKilled('main')],
  lastsMs: 12000,
});
scenario('hook-fails', 'live main', { main: preStop('out password;exit 1'), steps: [...runs, ...deleted] });
scenario('sidecars-in-order', 'live main;sleep 6000', {
  spec: { initContainers: [sidecar('a', 'live a'), sidecar('b', 'live b;sleep 6000')] },
  steps: [...runs, ...deleted],
  spans: [
    ['main signal 15', 'b signal 15'],
    ['b signal 15', 'a signal 15'],
  ],
  lastsMs: 12000,
});
scenario('sidecars-out-of-time', 'resist main', {
  spec: { terminationGracePeriodSeconds: 4, initContainers: [...'abcd'].map(name => sidecar(name, `resist ${name}`)) },
  steps: [...runs, ...deleted],
  spans: [['main signal 15', 'a signal 15'], untilKilled('a')],
});
scenario('deadline-stops-probes', 'live main;append /tmp/sick x;sleep 6000', {
  main: { livenessProbe: eachSecond(exec('fail-if /tmp/sick'), { failureThreshold: 2 }) },
  steps: [...runs, ['patch', '', { spec: { activeDeadlineSeconds: 1 } }], ['finished']],
});
scenario('failed-by-controller', 'live main', {
  spec: { restartPolicy: 'Always' },
  steps: [...runs, ['pause', 2000], ['patch', '/status', { status: { phase: 'Failed' } }], ['patch', '', { metadata: { labels: { a: 'b' } } }], ['finished']],
});
scenario('sandbox-dies', 'live main', {
  spec: { restartPolicy: 'Always' },
  steps: [...runs, ['killSandbox'], ['mark', 'main starts', 2], ['restarts', 1], ['ready']],
});
scenario('init-never-starts', 'live main', {
  spec: { initContainers: [container('first', '', { envFrom: [{ configMapRef: { name: 'absent' } }] }), container('second', '')] },
  steps: [['waits', 'CreateContainerConfigError'], ...deleted],
});
scenario('main-never-starts', 'live main', {
  spec: { initContainers: [container('first', '')] },
  main: { envFrom: [{ configMapRef: { name: 'absent' } }] },
  steps: [['waits', 'CreateContainerConfigError'], ...deleted],
});

// --- starting ---

scenario('status-order', 'live main', { spec: { containers: [container('z', 'live z'), container('a', 'live a')] }, steps: runs, history: ['phase', 'ready'] });
scenario('post-start-fails', 'resist main', {
  spec: { terminationGracePeriodSeconds: 4 },
  main: { lifecycle: { postStart: exec('sleep 1000;out password;exit 1') } },
  steps: [['finished']],
  history: ['ready'],
});
scenario('init-gets-new-image', 'live main', {
  spec: { initContainers: [container('first', 'mark first starts;await /marks/go')] },
  steps: [
    ['mark', 'first starts'],
    ['patch', '', { spec: { initContainers: [{ name: 'first', image: 'docker.io/probe/absent:1' }] } }],
    ['pause', 4000],
    ['touch', 'go'],
    ...runs,
  ],
});
scenario('back-off', 'mark main starts;sleep 1000;fail-once /marks/1;mark main second;fail-once /marks/2;live third', {
  spec: { restartPolicy: 'OnFailure' },
  steps: [['mark', 'third starts'], ['restarts', 2], ['ready']],
  spans: [['main second', 'third starts', 8000]], // a kubelet adds up to half of the delay
  history: ['phase'],
  lastsMs: 12000,
});

// --- probes ---

for (const [name, handler] of Object.entries({
  program: { exec: { command: ['/missing'] } },
  'http-port': { httpGet: { port: 'none' } },
  'tcp-port': { tcpSocket: { port: 'none' } },
}))
  scenario(`probe-lacks-${name}`, 'live main', {
    main: { livenessProbe: eachSecond(handler, { failureThreshold: 1 }) },
    steps: [
      ['mark', 'main starts'],
      ['event', 'Unhealthy'],
      ['pause', 4000],
    ],
  });
scenario('probe-grace', 'resist main', {
  main: { livenessProbe: eachSecond(exec('exit 1'), { initialDelaySeconds: 7, failureThreshold: 1, terminationGracePeriodSeconds: 3 }) },
  spec: { containers: [container('other', 'live other')] }, // else a kubelet stops the whole pod, with the pod's period
  steps: [['exits', 'main']],
  spans: [['main starts', 'main signal 15'], untilKilled('main')],
  lastsMs: 10000,
});
scenario('probe-fails-clean-exit', 'live main', {
  spec: { restartPolicy: 'OnFailure' },
  main: { livenessProbe: eachSecond(exec('fail-once /marks/probed'), { initialDelaySeconds: 8, failureThreshold: 1 }) },
  steps: [['mark', 'main starts', 2], ['restarts', 1], ['ready']],
});
scenario('slow-start', 'mark main begins;sleep 6000;serve 8080;live main', {
  main: { startupProbe: eachSecond({ tcpSocket: { port: 8080 } }, { failureThreshold: 60 }) },
  steps: [...runs, ['pause', 3000]],
  spans: [['main starts', 'ready']],
  history: ['phase', 'ready'],
  lastsMs: 10000,
});
const probedSidecar = sidecar('side', 'live side', { startupProbe: eachSecond(exec('sleep 1000')), readinessProbe: eachSecond(exec('sleep 1000')) });
scenario('probed-sidecar', 'live main', {
  spec: { initContainers: [probedSidecar] },
  steps: [...runs, ['pause', 12000]],
  history: ['phase', 'ready'],
  lastsMs: 12000,
});
// Kubelet 1.34 makes a probed pod unready when it restarts, so only the phase is compared here.
scenario('probed-sidecar-restart', 'live main', {
  alone: true,
  spec: { initContainers: [probedSidecar] },
  steps: [...runs, ['restart'], ['pause', 8000], ['ready']],
  history: ['phase'],
});

module.exports = { scenarios };
