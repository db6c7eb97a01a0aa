// Unusual text, numbers and lists in objects.
'use strict';
const { IMAGE, admin, broken, byStatus, expect, holds, pod, progresses, range, read, until, work } = require('./cluster');

const INT64_MAX = '9223372036854775807';
const withInt64Max = object => JSON.stringify(object).replace('"INT64_MAX"', INT64_MAX);
const longSelector = { matchExpressions: [{ key: 'app', operator: 'In', values: [...range(1024, i => `a${i}`), 'first'] }] };

// The audit log up to now. It is written in order, so a request of our own marks its end.
async function auditLog(ns) {
  const mark = `${ns.api}/serviceaccounts/end-of-log`;
  await admin.send('GET', mark);
  await until('the audit log is written', () => read(`${work}/audit.json`).includes(mark));
  return read(`${work}/audit.json`);
}

// `right` differs from `wrong` only in the mistake, and must be accepted.
const ephemeralContainer = (right, wrong) => async ns => {
  await admin.create(`${ns.api}/pods`, pod('p', { volumes: [{ name: 'v', emptyDir: {} }] }));
  const add = fields =>
    admin.send('PATCH', `${ns.api}/pods/p/ephemeralcontainers?dryRun=All`, { spec: { ephemeralContainers: [{ name: 'e', image: IMAGE, ...fields }] } });
  expect(await add(right), 200);
  return byStatus(await add(wrong), 422, 200);
};
const mount = more => ({ volumeMounts: [{ name: 'v', mountPath: '/v', ...more }] });

const annotationIsFixed = (key, before, after) => async ns => {
  await admin.create(`${ns.api}/pods`, pod('p', { nodeName: 'idle' }, {}, { annotations: { [key]: before } }));
  return byStatus(await admin.send('PATCH', `${ns.api}/pods/p?dryRun=All`, { metadata: { annotations: { [key]: after } } }), 422, 200);
};

module.exports = {
  async 'names-add-no-request-header'(ns) {
    const annotations = { 'kubernetes.io/service-account.name': 'default?x HTTP/1.1\r\nUser-Agent: MARKER\r\nX-Rest:' };
    const marked = log => /"userAgent": ?"MARKER/.test(log);
    await admin.create(`${ns.api}/secrets`, { metadata: { name: 's', annotations }, type: 'kubernetes.io/service-account-token' });
    await until('the controller has looked', async () => marked(read(`${work}/audit.json`)) || admin.isGone(`${ns.api}/secrets/s`));
    return marked(await auditLog(ns)) ? broken('the controllers sent the header of the annotation') : holds('the Secret is deleted');
  },

  async 'names-add-no-path-segment'(ns) {
    const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name: 'absent/proxy/marker', uid: 'absent' }];
    await admin.create(`${ns.api}/configmaps`, { metadata: { name: 'c', ownerReferences } });
    await until('the orphan is deleted', () => admin.isGone(`${ns.api}/configmaps/c`));
    return /"subresource": ?"proxy"/.test(await auditLog(ns)) ? broken('the controllers requested nodes/proxy') : holds('no request for nodes/proxy');
  },

  'mirror-annotation-is-fixed': annotationIsFixed('kubernetes.io/config.mirror', undefined, 'x'),
  'apparmor-annotation-is-fixed': annotationIsFixed('container.apparmor.security.beta.kubernetes.io/c', 'runtime/default', 'unconfined'),
  'ephemeral-name-is-unique': ephemeralContainer({}, { name: 'c' }),
  'ephemeral-has-no-subpath': ephemeralContainer(mount(), mount({ subPath: 'a' })),
  'ephemeral-volume-exists': ephemeralContainer(mount(), mount({ name: 'absent' })),
  'ephemeral-target-exists': ephemeralContainer({ targetContainerName: 'c' }, { targetContainerName: 'absent' }),

  async 'windows-pod-has-no-capabilities'(ns) {
    const create = container => admin.send('POST', `${ns.api}/pods?dryRun=All`, pod('p', { os: { name: 'windows' } }, container));
    expect(await create({}), 201);
    return byStatus(await create({ securityContext: { capabilities: { add: ['SYS_ADMIN'] } } }), 422, 201);
  },

  async 'service-rules-are-limited'(ns) {
    const create = addresses =>
      admin.send('POST', `${ns.api}/services?dryRun=All`, {
        metadata: { name: 's' },
        spec: {
          ports: range(100, i => ({ name: `p${i}`, port: i + 1 })),
          externalIPs: range(addresses, i => `198.18.${i >> 8}.${i & 255}`),
        },
      });
    expect(await create(2), 201);
    return byStatus(await create(750), 422, 201);
  },

  async 'grace-period-does-not-wrap'(ns) {
    const created = await admin.create(`${ns.api}/pods`, pod('p', { nodeName: 'idle' }));
    const { metadata } = await admin.must('DELETE', `${ns.api}/pods/p?dryRun=All`, withInt64Max({ gracePeriodSeconds: 'INT64_MAX' }));
    const years = (Date.parse(metadata.deletionTimestamp) - Date.parse(created.metadata.creationTimestamp)) / (365 * 86400e3);
    if (Number.isNaN(years)) throw new Error(`deletionTimestamp ${metadata.deletionTimestamp}`);
    return (years > 100 ? holds : broken)(`deletionTimestamp ${metadata.deletionTimestamp}`);
  },

  async 'job-deadline-does-not-wrap'(ns) {
    const jobs = `${ns.group('batch/v1')}/jobs`,
      template = { spec: pod('', { restartPolicy: 'Never' }).spec };
    await admin.create(jobs, withInt64Max({ metadata: { name: 'j' }, spec: { activeDeadlineSeconds: 'INT64_MAX', completions: 2, template } }));
    const state = active =>
      until(`the Job has ${active} pods`, async () => {
        const { status } = await admin.get(`${jobs}/j`);
        if (status.conditions?.some(c => c.reason === 'DeadlineExceeded')) return broken('DeadlineExceeded at once');
        return status.startTime && status.active === active && holds('the Job runs');
      });
    await state(1);
    await admin.patch(`${jobs}/j`, { spec: { parallelism: 2 } }); // the controller acts on this with startTime set
    return state(2);
  },

  async 'revision-does-not-wrap'(ns) {
    const apps = ns.group('apps/v1'),
      labels = { app: 'd' },
      template = { metadata: { labels }, spec: pod('', { nodeSelector: { no: 'node' } }).spec };
    const revisions = async () => (await admin.get(`${apps}/controllerrevisions`)).items;
    await admin.create(`${apps}/daemonsets`, { metadata: { name: 'd' }, spec: { selector: { matchLabels: labels }, template } });
    const first = `${apps}/controllerrevisions/${(await until('it has a revision', async () => (await revisions())[0])).metadata.name}`;
    await admin.patch(first, withInt64Max({ revision: 'INT64_MAX' }));
    await admin.patch(`${apps}/daemonsets/d`, { spec: { template: { metadata: { labels: { changed: 'yes' } } } } });
    return progresses(
      'a changed template gets a revision',
      async () => (await revisions()).length === 2,
      () => admin.patch(first, { revision: 1 }),
    );
  },

  async 'long-budget-applies'(ns) {
    const budgets = `${ns.group('policy/v1')}/poddisruptionbudgets`;
    await admin.create(`${ns.api}/pods`, pod('first', { nodeName: 'idle' }, {}, { labels: { app: 'first' } }));
    await admin.patch(`${ns.api}/pods/first/status`, { status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } });
    await admin.create(budgets, { metadata: { name: 'b' }, spec: { minAvailable: 1, selector: longSelector } });
    await admin.untilAllowed(`${budgets}/b?resourceVersion=0`); // from the apiserver's cache
    return byStatus(
      await admin.send('POST', `${ns.api}/pods/first/eviction?dryRun=All`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'first' } }),
      429,
      201,
    );
  },

  async 'long-anti-affinity-applies'(ns) {
    const term = { labelSelector: longSelector, topologyKey: 'kubernetes.io/hostname' };
    const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    await admin.create(`${ns.api}/pods`, pod('first', { nodeName: 'node-1' }, {}, { labels: { app: 'first' } }));
    await admin.create(`${ns.api}/pods`, pod('second', { schedulerName: 'default-scheduler', affinity }));
    const verdict = await until('the scheduler has decided', async () => {
      const { spec, status } = await admin.get(`${ns.api}/pods/second`);
      if (spec.nodeName) return broken('placed beside the pod that it must avoid');
      return status.conditions?.some(c => /anti-affinity/.test(c.message)) && holds('not placed');
    });
    await admin.delete(`${ns.api}/pods`);
    return verdict;
  },
};
