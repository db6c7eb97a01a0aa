// Pure functions that reduce an API object to its row in a list, so that page.js need not keep the object.

/**
 * @import {ApiObject} from './api.js'
 * @typedef {Record<string, any>} Row one line of a list; its members depend on the kind
 * @typedef {ReturnType<typeof containers>[number]} Container
 */

// 1500m, 2Ki, 3G, 12e3 …
/** @param {string} text */
export function quantity(text) {
  const [, number, unit] = /^([-+\d.]+(?:[eE][-+]?\d+)?)([a-zA-Z]*)$/.exec(text ?? '') ?? [, '0', ''];
  const decimal = { n: 1e-9, u: 1e-6, m: 1e-3, '': 1, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18 };
  const binary = { Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60 };
  return Number(number) * (decimal[unit] ?? binary[unit] ?? 1);
}

/**
 * @param {ApiObject} o
 * @param {Record<string, any>} more
 * @returns {Row}
 */
const common = (o, more) => ({
  key: `${o.metadata.namespace ?? ''}/${o.metadata.name}`,
  uid: o.metadata.uid,
  namespace: o.metadata.namespace ?? '',
  name: o.metadata.name,
  created: Date.parse(o.metadata.creationTimestamp),
  ...more,
});

/**
 * @param {ApiObject} o
 * @param {string} type
 */
const condition = (o, type) => o.status?.conditions?.find(c => c.type === type);

// Returns the containers with their current state: {name, init, state, reason, message, restarts, ready}.
/** @param {ApiObject} pod */
export function containers(pod) {
  const sidecars = new Set((pod.spec.initContainers ?? []).filter(c => c.restartPolicy === 'Always').map(c => c.name));
  /**
   * @param {any[]} list
   * @param {any[]} specs
   * @param {boolean} init
   */
  const read = (list, specs, init) =>
    (specs ?? []).map(spec => {
      const status = list?.find(s => s.name === spec.name) ?? {};
      const [state, facts] = Object.entries(status.state ?? {})[0] ?? ['waiting', {}];
      return {
        name: spec.name,
        image: spec.image,
        init: init && !sidecars.has(spec.name),
        sidecar: sidecars.has(spec.name),
        state,
        reason: facts.reason ?? '',
        message: facts.message ?? '',
        code: facts.exitCode,
        restarts: status.restartCount ?? 0,
        ready: !!status.ready,
      };
    });
  return [...read(pod.status?.initContainerStatuses, pod.spec.initContainers, true), ...read(pod.status?.containerStatuses, pod.spec.containers, false)];
}

/** @param {Container} c */
const ended = c => c.state === 'terminated';
/** @param {Container} c */
const named = c => c.reason || (ended(c) ? `ExitCode:${c.code}` : '');

// The text of kubectl's column STATUS.
/**
 * @param {ApiObject} pod
 * @param {Container[]} all
 */
function podStatus(pod, all) {
  const phase = pod.status?.reason || pod.status?.phase || 'Unknown';
  if (pod.metadata.deletionTimestamp) return phase === 'NodeLost' ? 'Unknown' : 'Terminating';
  if (phase === 'Succeeded') return 'Completed';
  const init = all.filter(c => c.init);
  const at = init.find(c => !(ended(c) && c.code === 0));
  if (at && pod.spec.nodeName && phase === 'Pending')
    return named(at) && at.reason !== 'PodInitializing' ? `Init:${named(at)}` : `Init:${init.indexOf(at)}/${init.length}`;
  const main = all.filter(c => !c.init);
  const off = main.find(c => c.state !== 'running' && named(c) && !(ended(c) && c.code === 0));
  if (off) return named(off);
  if (main.length && main.every(ended)) return 'Completed';
  if (phase === 'Pending' && pod.spec.schedulingGates?.length) return 'SchedulingGated';
  return phase === 'Running' && condition(pod, 'Ready')?.status === 'False' ? 'NotReady' : phase;
}

/** @param {string} status */
function podLevel(status) {
  if (status === 'Running') return 'good';
  if (status === 'Completed') return 'over';
  if (/^(Pending|ContainerCreating|PodInitializing|Terminating|SchedulingGated|NotReady|Init:\d+\/\d+)$/.test(status)) return 'wait';
  return 'bad';
}

/** @param {ApiObject} o */
export function pod(o) {
  const all = containers(o),
    main = all.filter(c => !c.init),
    status = podStatus(o, all);
  const scheduled = condition(o, 'PodScheduled');
  const stuck = all.find(c => c.state !== 'running' && c.message);
  return common(o, {
    status,
    level: podLevel(status),
    node: o.spec.nodeName ?? '',
    ready: `${main.filter(c => c.ready).length}/${main.length}`,
    restarts: all.reduce((n, c) => n + c.restarts, 0),
    why: !o.spec.nodeName ? (scheduled?.message ?? '') : status === 'Running' ? '' : (stuck?.message ?? o.status?.message ?? ''),
  });
}

/** @param {ApiObject} o */
export function node(o) {
  const trouble = (o.status?.conditions ?? []).filter(c => c.type !== 'Ready' && c.status === 'True').map(c => c.type);
  const ready = condition(o, 'Ready')?.status === 'True';
  const roles = Object.keys(o.metadata.labels ?? {})
    .filter(l => l.startsWith('node-role.kubernetes.io/'))
    .map(l => l.split('/')[1]);
  const status = [ready ? 'Ready' : 'NotReady', ...(o.spec?.unschedulable ? ['cordoned'] : []), ...trouble].join(', ');
  const has = o.status?.allocatable ?? {};
  return common(o, {
    status,
    ready,
    level: !ready ? 'bad' : trouble.length || o.spec?.unschedulable ? 'wait' : 'good',
    roles: roles.join(', '),
    cpu: quantity(has.cpu),
    memory: quantity(has.memory),
    room: quantity(has.pods),
    version: o.status?.nodeInfo?.kubeletVersion ?? '',
    address: o.status?.addresses?.find(a => a.type === 'InternalIP')?.address ?? '',
  });
}

// A workload's current and desired number of pods.
/** @type {Record<string, (o: ApiObject) => [number, number]>} */
const counts = {
  Deployment: o => [o.status?.availableReplicas ?? 0, o.spec.replicas ?? 1],
  StatefulSet: o => [o.status?.readyReplicas ?? 0, o.spec.replicas ?? 1],
  ReplicaSet: o => [o.status?.readyReplicas ?? 0, o.spec.replicas ?? 1],
  DaemonSet: o => [o.status?.numberAvailable ?? 0, o.status?.desiredNumberScheduled ?? 0],
  Job: o => [o.status?.succeeded ?? 0, o.spec.completions ?? 1],
  CronJob: o => [o.status?.active?.length ?? 0, 0],
};

/**
 * @param {string} kind
 * @param {ApiObject} o
 * @param {number} have
 * @param {number} want
 */
function workloadStatus(kind, o, have, want) {
  const failed = condition(o, 'Failed') ?? condition(o, 'ReplicaFailure');
  const progress = condition(o, 'Progressing');
  if (failed?.status === 'True') return ['bad', failed.reason || 'Failed', failed.message];
  if (kind === 'CronJob') return [o.spec.suspend ? 'over' : 'good', o.spec.suspend ? 'suspended' : o.spec.schedule, ''];
  if (kind === 'Job' && have >= want) return ['over', 'Complete', ''];
  if (kind === 'Job') return ['wait', o.spec.suspend ? 'suspended' : 'Running', ''];
  if (progress?.status === 'False') return ['bad', progress.reason, progress.message];
  if (have < want) return ['wait', 'in progress', condition(o, 'Available')?.message ?? ''];
  return want === 0 ? ['over', 'scaled to 0', ''] : ['good', 'up to date', ''];
}

// Returns null for a workload with an owner, which is shown instead.
/**
 * @param {string} kind
 * @param {ApiObject} o
 */
export function workload(kind, o) {
  if (kind === 'ReplicaSet' && o.metadata.ownerReferences?.some(r => r.controller)) return null;
  const [have, want] = counts[kind](o);
  const [level, status, why] = workloadStatus(kind, o, have, want);
  const row = common(o, { kind, have, want, level, status, why: why ?? '' });
  row.key = `${kind}/${row.key}`;
  return row;
}

/** @param {ApiObject} o */
export function event(o) {
  const about = o.involvedObject ?? {},
    count = o.series?.count ?? o.count ?? 1;
  return common(o, {
    time: Date.parse(o.series?.lastObservedTime ?? o.lastTimestamp ?? o.eventTime ?? o.metadata.creationTimestamp),
    warning: o.type !== 'Normal',
    level: o.type === 'Normal' ? '' : 'wait',
    reason: o.reason ?? '',
    count,
    about: `${(about.kind ?? '').toLowerCase()}/${about.name ?? ''}`,
    pod: about.kind === 'Pod' ? about.name : '',
    of: about.uid,
    message: o.message ?? '',
    source: o.reportingComponent || o.source?.component || '',
  });
}

// The scheduler's decision (docs/reference/api.md), from its JSON text; null: unreadable. Any user who may write events may have written it.
/** @param {string | null} text */
export function decision(text) {
  /** @param {unknown} value */
  const list = value => (Array.isArray(value) ? value : []);
  /** @param {unknown} value */
  const words = value => (typeof value === 'string' || typeof value === 'number' ? String(value) : '');
  let d;
  try {
    d = JSON.parse(text ?? 'null');
  } catch {
    /* invalid JSON is treated as no decision */
  }
  if (!d || typeof d !== 'object') return null;
  return {
    refused: list(d.refused).map(r => {
      const names = list(r?.nodes).map(words),
        more = Number(r?.count) - names.length;
      return { nodes: names.join(', ') + (more > 0 ? ` and ${more} more` : ''), why: words(r?.why) };
    }),
    others: Number(d.others) || 0,
    changes: list(d.changes).map(words),
    room: d.makesRoom ? { node: words(d.makesRoom.node), pods: words(d.makesRoom.pods) } : null,
  };
}
