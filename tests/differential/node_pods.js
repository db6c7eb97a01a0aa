// The pods of tests/differential/node, as a table. A row has a name and any of:
//   image     settings of the image's configuration       layers   names of its layers (node_images.js)
//   spec      fields of the pod's spec                     meta     fields of its metadata
//   main      fields of its container                      probe    steps for the probe in it (node_probe.c)
//   objects   other objects that it needs                  alone    no other pod runs meanwhile
//   until     when it is looked at (node_observe.js); by default when it has terminated or cannot start
//   then      what is done with it afterwards, as [action, arguments…] (node_observe.js)
// "@HOST@" is a directory of the node (tests/differential/node), "@IMAGE@" the row's image, "@SHORT_IMAGE@" that without its registry.
'use strict';
const { scenarios } = require('./node_scenarios');

const rows = [...scenarios];
const pod = (name, row = {}) => rows.push({ name, ...row });
const each = (prefix, table, make) => Object.entries(table).forEach(([name, value]) => pod(`${prefix}-${name}`, make(value, name)));
const container = (name, probe, more) => ({ name, image: '@IMAGE@', imagePullPolicy: 'Never', env: [{ name: 'PROBE', value: probe }], ...more });
const exec = steps => ({ exec: { command: ['/probe', '--do', steps] } });
const values = table => Object.entries(table).map(([name, value]) => (typeof value === 'string' ? { name, value } : { name, valueFrom: value }));
const security = context => ({ main: { securityContext: context } });
const stopped = { until: 'waiting', then: [['delete']] };

pod('plain');

// --- the image's configuration ---

each(
  'user',
  {
    name: 'app',
    uid: '999',
    'uid-unknown': '1234',
    root: 'root',
    zero: '0',
    'name-group': 'app:staff',
    'uid-group': '999:staff',
    'name-gid': 'app:7',
    'uid-gid': '999:7',
    'unknown-both': '1234:5678',
    'name-unknown': 'ghost',
    'group-unknown': 'app:ghosts',
    'own-group': 'solo',
    large: '2000000000',
  },
  User => ({ image: { User } }),
);
each('accounts', { none: '999', 'none-name': 'app', 'none-root': 'root', linked: 'app', 'linked-outside': '1', comments: 'app' }, (User, name) => ({
  image: { User },
  layers: ['program', ...(name.startsWith('none') ? [] : [name])],
}));
each('stop-signal', { none: undefined, int: 'SIGINT', quit: 'SIGQUIT', number: '10', short: 'winch', realtime: 'SIGRTMIN+3', kill: 'SIGKILL' }, StopSignal => ({
  image: { StopSignal },
  probe: 'quiet;wait',
  ...stopped,
}));
each(
  'command',
  {
    entrypoint: [{ Entrypoint: ['/probe', 'e'] }],
    both: [{ Entrypoint: ['/probe', 'e'], Cmd: ['c'] }],
    cmd: [{ Entrypoint: null, Cmd: ['/probe', 'c'] }],
    'empty-entrypoint': [{ Entrypoint: [''], Cmd: ['/probe', 'c'] }],
    none: [{ Entrypoint: null }],
    'by-path': [{ Entrypoint: ['linked'] }],
    'pod-command': [{ Cmd: ['c'] }, { command: ['/probe', 'p'] }],
    'pod-args': [{ Cmd: ['c'] }, { args: ['a'] }],
    'pod-both': [{ Cmd: ['c'] }, { command: ['/probe'], args: ['a', '', 'b c'] }],
    'pod-args-alone': [{ Entrypoint: null, Cmd: ['c'] }, { args: ['/probe'] }],
    missing: [{}, { command: ['/missing'] }],
    'not-executable': [{}, { command: ['/etc/passwd'] }],
    relative: [{ WorkingDir: '/bin' }, { command: ['./linked'] }],
    'image-unexpanded': [{ Cmd: ['$(A)'] }, { env: values({ A: '1' }) }],
    expanded: [{ Env: ['I=image'] }, { args: ['$(A)', '$$(A)', '$(B)', '$(A', '$()', '$$$(A)', 'a$(A)$(A)', '$A', '$', '$(B$(A))'], env: values({ A: '1' }) }],
    'expanded-image': [{ Env: ['I=image'] }, { args: ['$(I)', '$(PATH)'] }],
  },
  ([image, main]) => ({ image, main }),
);
each(
  'directory',
  {
    image: [{ WorkingDir: '/data' }],
    missing: [{ WorkingDir: '/new/below' }],
    'missing-user': [{ WorkingDir: '/new', User: 'app' }],
    pod: [{ WorkingDir: '/data' }, '/tmp'],
    'pod-missing': [{}, '/new'],
    'pod-variable': [{}, '/$(PROBE)'],
    relative: [{}, 'tmp'],
    file: [{}, '/probe'],
  },
  ([image, workingDir]) => ({ image, main: { workingDir }, probe: 'look /new' }),
);
each(
  'image-env',
  {
    some: ['A=1', 'B=', 'C=x=y', 'D=$(A)'],
    path: ['PATH=/bin'],
    home: ['HOME=/elsewhere'],
    hostname: ['HOSTNAME=image'],
    twice: ['A=1', 'A=2'],
    term: ['TERM=vt100'],
  },
  Env => ({ image: { Env } }),
);
each(
  'image-volume',
  {
    filled: ['/data'],
    missing: ['/new'],
    nested: ['/data/below', '/data'],
    slash: ['/data/'],
    linked: ['/link'],
    relative: ['data'],
  },
  paths => ({ image: { User: 'app', Volumes: Object.fromEntries(paths.map(p => [p, {}])) }, probe: 'look /data;look /new;create /data/x' }),
);
pod('image-volume-read-only-root', { image: { Volumes: { '/data': {} } }, ...security({ readOnlyRootFilesystem: true }), probe: 'create /data/x;create /x' });
pod('image-volume-covered', {
  image: { Volumes: { '/data': {} } },
  spec: { volumes: [{ name: 'v', emptyDir: {} }] },
  main: { volumeMounts: [{ name: 'v', mountPath: '/data/' }] },
  probe: 'look /data',
});
pod('image-without-effect', { image: { ExposedPorts: { '80/tcp': {} }, Labels: { a: 'b' }, Healthcheck: { Test: ['CMD', '/missing'] }, ArgsEscaped: true } });
pod('image-own-etc', { layers: ['program', 'files', 'etc'] });
pod('image-short-name', { main: { image: '@SHORT_IMAGE@' }, probe: 'quiet' });
pod('image-absent', { main: { image: 'docker.io/probe/absent:1' } });
pod('image-invalid-name', { main: { image: 'docker.io/probe/UPPER:1' } });

// --- users, groups and privileges ---

each(
  'run-as',
  {
    user: { runAsUser: 999 },
    'user-unknown': { runAsUser: 1234 },
    both: { runAsUser: 999, runAsGroup: 7 },
    root: { runAsUser: 0 },
    'root-group': { runAsUser: 999, runAsGroup: 0 },
    supplemental: { runAsUser: 999, supplementalGroups: [70, 5, 50] },
    'fs-group': { runAsUser: 999, fsGroup: 44 },
    strict: { runAsUser: 999, supplementalGroups: [5], supplementalGroupsPolicy: 'Strict' },
    merge: { runAsUser: 999, supplementalGroupsPolicy: 'Merge' },
  },
  securityContext => ({ spec: { securityContext } }),
);
pod('run-as-group', security({ runAsGroup: 7 }));
pod('run-as-user-over-image', { image: { User: '5:6' }, ...security({ runAsUser: 999 }) });
pod('run-as-group-over-image', { image: { User: 'app:staff' }, ...security({ runAsGroup: 7 }) });
pod('run-as-container-over-pod', { spec: { securityContext: { runAsUser: 1, runAsGroup: 2 } }, ...security({ runAsUser: 999 }) });
each(
  'non-root',
  { 'image-none': [undefined], 'image-zero': ['0'], 'image-root': ['root'], 'image-name': ['app'], 'image-uid': ['999'], zero: ['999', 0], user: ['app', 5] },
  ([User, runAsUser]) => ({ image: { User }, ...security({ runAsNonRoot: true, runAsUser }) }),
);
each(
  'capabilities',
  {
    'drop-all': { drop: ['ALL'] },
    'drop-all-lower': { drop: ['all'] },
    'drop-one': { drop: ['NET_RAW'] },
    'add-one': { add: ['NET_ADMIN'] },
    'add-all': { add: ['ALL'] },
    'add-all-drop-one': { add: ['ALL'], drop: ['SYS_ADMIN'] },
    'drop-all-add-lower': { drop: ['ALL'], add: ['net_admin'] },
    'all-both': { add: ['ALL'], drop: ['ALL'] },
    'one-both': { add: ['KILL'], drop: ['KILL'] },
    prefix: { add: ['CAP_NET_ADMIN'], drop: ['CAP_KILL'] },
    unknown: { add: ['FLY'] },
    newest: { add: ['BPF', 'PERFMON', 'CHECKPOINT_RESTORE'] },
  },
  capabilities => security({ capabilities }),
);
pod('capabilities-user', { ...security({ runAsUser: 999, capabilities: { add: ['NET_ADMIN'] } }), probe: 'network' });
pod('network-root', { probe: 'network;open /dev/kmsg' });
each(
  'privileged',
  {
    plain: {},
    'drop-all': { capabilities: { drop: ['ALL'] } },
    user: { runAsUser: 999 },
    seccomp: { seccompProfile: { type: 'RuntimeDefault' } },
    'read-only': { readOnlyRootFilesystem: true },
  },
  more => ({ ...security({ privileged: true, ...more }), probe: 'open /dev/kmsg' }),
);
pod('privileged-beside-plain', { spec: { containers: [container('other', '', { securityContext: { privileged: true } })] } });
each('escalation', { allowed: true, forbidden: false }, allowPrivilegeEscalation => security({ allowPrivilegeEscalation }));
pod('read-only-root', { ...security({ readOnlyRootFilesystem: true }), probe: 'create /tmp/x;create /dev/shm/x;create /dev/x' });
each(
  'seccomp',
  {
    default: [],
    'sys-admin': ['SYS_ADMIN'],
    'sys-ptrace': ['SYS_PTRACE'],
    'sys-nice': ['SYS_NICE'],
    bpf: ['BPF', 'PERFMON'],
    syslog: ['SYSLOG', 'DAC_READ_SEARCH'],
  },
  add => ({ ...security({ seccompProfile: { type: 'RuntimeDefault' }, capabilities: { add } }), probe: 'calls' }),
);
each(
  'seccomp',
  {
    unconfined: { type: 'Unconfined' },
    localhost: { type: 'Localhost', localhostProfile: 'no-mkdir.json' },
    absent: { type: 'Localhost', localhostProfile: 'absent.json' },
  },
  seccompProfile => ({ spec: { securityContext: { seccompProfile } }, probe: 'calls' }),
);
pod('restricted', {
  spec: { securityContext: { runAsNonRoot: true, runAsUser: 999, seccompProfile: { type: 'RuntimeDefault' } } },
  ...security({ allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } }),
  probe: 'network;calls',
});
each('apparmor', { default: 'RuntimeDefault', unconfined: 'Unconfined' }, type => ({ ...security({ appArmorProfile: { type } }), probe: 'wait', ...stopped }));
pod('apparmor-privileged', security({ privileged: true, appArmorProfile: { type: 'RuntimeDefault' } }));
pod('selinux', security({ seLinuxOptions: { level: 's0:c1,c2' } }));
pod('proc-mount-default', security({ procMount: 'Default' }));
each(
  'sysctl',
  {
    shm: { 'kernel.shm_rmid_forced': '1' },
    slashes: { 'kernel/shm_rmid_forced': '1', 'net/ipv4/tcp_syncookies': '0' },
    ports: { 'net.ipv4.ip_local_port_range': '2000 3000', 'net.ipv4.ip_local_reserved_ports': '2500' },
    unprivileged: { 'net.ipv4.ip_unprivileged_port_start': '100', 'net.ipv4.ping_group_range': '5 6' },
    buffers: { 'net.ipv4.tcp_rmem': '4096 8192 16384', 'net.ipv4.tcp_wmem': '4096 8192 16384' },
    latency: { 'net.ipv4.tcp_slow_start_after_idle': '0', 'net.ipv4.tcp_notsent_lowat': '16384' },
    keepalive: {
      'net.ipv4.tcp_keepalive_time': '61',
      'net.ipv4.tcp_keepalive_intvl': '7',
      'net.ipv4.tcp_keepalive_probes': '3',
      'net.ipv4.tcp_fin_timeout': '11',
    },
    unsafe: { 'net.core.somaxconn': '77' },
  },
  sysctls => ({ spec: { securityContext: { sysctls: values(sysctls) } } }),
);

// --- namespaces, names and DNS ---

each(
  'host',
  { network: { hostNetwork: true }, pid: { hostPID: true }, ipc: { hostIPC: true }, 'network-hostname': { hostNetwork: true, hostname: 'mine' } },
  spec => ({ spec }),
);
pod('two-containers', { spec: { containers: [container('other', 'create /dev/shm/x')] }, probe: 'quiet;await /dev/shm/x' });
pod('shared-processes', { spec: { shareProcessNamespace: true } });
each(
  'hostname',
  {
    own: { hostname: 'mine' },
    subdomain: { subdomain: 'sub' },
    both: { hostname: 'mine', subdomain: 'sub' },
    fqdn: { subdomain: 'sub', setHostnameAsFQDN: true },
    'fqdn-alone': { setHostnameAsFQDN: true },
    aliases: {
      hostAliases: [
        { ip: '192.0.2.1', hostnames: ['a', 'b.c'] },
        { ip: '2001:db8::1', hostnames: ['d'] },
      ],
    },
    'aliases-host': { hostNetwork: true, hostAliases: [{ ip: '192.0.2.1', hostnames: ['a'] }] },
  },
  spec => ({ spec }),
);
pod(`hostname-${'x'.repeat(53)}-cut-here`);
pod('hostname-fqdn-too-long', { spec: { hostname: 'x'.repeat(50), subdomain: 'sub', setHostnameAsFQDN: true }, until: 'event FailedCreatePodSandBox' });
const dnsConfig = { nameservers: ['192.0.2.9'], searches: ['own.example', 'corp.example'], options: [{ name: 'ndots', value: '2' }] };
each(
  'dns',
  {
    default: { dnsPolicy: 'Default' },
    none: { dnsPolicy: 'None', dnsConfig },
    merged: { dnsConfig },
    'default-merged': { dnsPolicy: 'Default', dnsConfig },
    host: { hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' },
    'not-host': { dnsPolicy: 'ClusterFirstWithHostNet' },
    options: { dnsConfig: { options: [{ name: 'edns0' }, { name: 'timeout', value: '1' }] } },
    'many-servers': { dnsConfig: { nameservers: ['192.0.2.1', '192.0.2.2', '192.0.2.3'] } },
    'trailing-dot': { dnsConfig: { searches: ['own.example.'] } },
  },
  spec => ({ spec }),
);
pod('ports', {
  main: {
    ports: [
      { containerPort: 80, hostPort: 18080 },
      { containerPort: 53, protocol: 'UDP', name: 'dns' },
    ],
  },
});

// --- variables ---

const field = fieldPath => ({ fieldRef: { fieldPath } });
const resource = (name, divisor) => ({ resourceFieldRef: { resource: name, divisor } });
const labelled = { labels: { b: '2', a: '1', 'example.com/c': '' }, annotations: { text: 'line\n"quoted" \\ é \u0001 <\u00a0>' } };
const amounts = {
  A: resource('limits.cpu'),
  B: resource('limits.cpu', '1m'),
  C: resource('requests.cpu'),
  D: resource('limits.memory'),
  E: resource('limits.memory', '1Mi'),
  F: resource('requests.memory', '1k'),
};
pod('env-values', {
  image: { Env: ['A=image', 'I=image'] },
  main: { env: values({ A: '1', B: '$(A)$(C)', C: '', D: 'a\nb=é', 'e.f-g': '$$(A)', HOSTNAME: 'mine', HOME: '/h' }) },
});
pod('env-twice', {
  main: {
    env: [
      { name: 'A', value: '1' },
      { name: 'A', value: '$(A)2' },
    ],
  },
});
pod('env-of-image', { image: { Env: ['I=image'] }, main: { env: values({ A: '$(I)', PATH: '/more:$(PATH)' }) } });
pod('env-of-service', { main: { env: values({ A: '$(WEB_SERVICE_PORT)', WEB_PORT: 'mine' }) } });
pod('env-no-service-links', { spec: { enableServiceLinks: false } });
pod('env-fields', {
  meta: labelled,
  main: {
    env: values({
      A: field('metadata.name'),
      B: field('metadata.namespace'),
      C: field('metadata.uid'),
      D: field('spec.nodeName'),
      E: field('spec.serviceAccountName'),
      F: field('status.hostIP'),
      G: field('status.podIP'),
      H: field('status.podIPs'),
      I: field('status.hostIPs'),
      J: field("metadata.labels['a']"),
      K: field("metadata.annotations['text']"),
      L: field("metadata.labels['none']"),
    }),
  },
});
pod('env-resources', { main: { resources: { requests: { cpu: '250m', memory: '32Mi' }, limits: { cpu: '1500m', memory: '100M' } }, env: values(amounts) } });
pod('env-resources-unset', { main: { env: values(amounts) } });
pod('env-storage', {
  main: {
    resources: { limits: { 'ephemeral-storage': '1Gi' }, requests: { 'ephemeral-storage': '1Mi' } },
    env: values({ A: resource('requests.ephemeral-storage'), B: resource('limits.ephemeral-storage', '1Mi') }),
  },
});
for (const [kind, ref] of [
  ['config', 'configMap'],
  ['secret', 'secret'],
]) {
  each(
    `env-${kind}-key`,
    {
      found: { name: kind, key: 'a' },
      missing: { name: kind, key: 'none' },
      'missing-optional': { name: kind, key: 'none', optional: true },
      absent: { name: 'absent', key: 'a' },
      'absent-optional': { name: 'absent', key: 'a', optional: true },
    },
    key => ({ main: { env: values({ A: { [`${ref}KeyRef`]: key } }) } }),
  );
  each(
    `env-${kind}-all`,
    { found: [{ name: kind }], prefix: [{ name: kind }, 'P_'], absent: [{ name: 'absent' }], 'absent-optional': [{ name: 'absent', optional: true }] },
    ([object, prefix]) => ({ main: { envFrom: [{ [`${ref}Ref`]: object, prefix }], env: values({ b: 'mine $(a)' }) } }),
  );
}
pod('env-binary-key', { main: { env: values({ A: { configMapKeyRef: { name: 'config', key: 'binary' } } }) } });

// --- volumes ---

const mounted = (source, mount, more) => ({
  spec: { volumes: [{ name: 'v', ...source }], ...more?.spec },
  meta: more?.meta,
  until: more?.until,
  objects: more?.objects,
  main: { volumeMounts: [{ name: 'v', mountPath: '/v', ...mount }], ...more?.main },
  probe: more?.probe ?? 'look /v;create /v/new',
});
const grouped = { spec: { securityContext: { runAsUser: 999, fsGroup: 44 } } };
const unmountable = { until: 'event FailedMount' };
const limited = { main: { resources: { limits: { memory: '48Mi' } } } };
const memory = sizeLimit => ({ emptyDir: { medium: 'Memory', sizeLimit } });
each(
  'empty',
  {
    disk: [{ emptyDir: {} }],
    'disk-group': [{ emptyDir: {} }, {}, grouped],
    'read-only': [{ emptyDir: {} }, { readOnly: true }],
    memory: [memory()],
    'memory-size': [memory('8Mi')],
    'memory-limit': [memory(), {}, limited],
    'memory-size-over-limit': [memory('1Gi'), {}, limited],
    'memory-group': [memory('8Mi'), {}, grouped],
    'memory-zero': [memory('0')],
    'sub-path': [{ emptyDir: {} }, { subPath: 'a/b' }],
    'sub-path-group': [{ emptyDir: {} }, { subPath: 'a' }, grouped],
    'sub-path-expression': [{ emptyDir: {} }, { subPathExpr: '$(A)' }, { main: { env: values({ A: 'a' }) } }],
    'sub-path-empty': [{ emptyDir: {} }, { subPathExpr: 'logs/$(A)' }, { main: { env: values({ A: '' }) } }],
    'sub-path-unknown': [{ emptyDir: {} }, { subPathExpr: '$(A)' }],
  },
  args => mounted(...args),
);
each('mount-at', { etc: '/etc', shm: '/dev/shm', relative: 'v', unclean: '//v/./', link: '/link', new: '/a/b/c', run: '/var/run' }, mountPath =>
  mounted(mountPath === '/dev/shm' ? memory('8Mi') : { emptyDir: {} }, { mountPath }, { probe: 'look /data' }),
);
each('mount-over', { hosts: '/etc/hosts', resolver: '/etc/resolv.conf', hostname: '/etc/hostname' }, mountPath =>
  mounted({ configMap: { name: 'config' } }, { mountPath, subPath: 'a' }),
);
const two = (inner, outer, mount) => ({
  spec: {
    volumes: [
      { name: 'inner', ...inner },
      { name: 'outer', ...outer },
    ],
  },
  main: {
    volumeMounts: [
      { name: 'inner', mountPath: '/v/inner', ...mount },
      { name: 'outer', mountPath: '/v' },
    ],
  },
  probe: 'look /v',
});
pod('nested-config-in-empty', two({ configMap: { name: 'config' } }, { emptyDir: {} }));
pod('nested-file-in-empty', two({ configMap: { name: 'config' } }, { emptyDir: {} }, { subPath: 'a' }));
pod('nested-empty-in-config', two({ emptyDir: {} }, { configMap: { name: 'config' } }));
pod('nested-deep-in-secret', two({ configMap: { name: 'config' } }, { secret: { secretName: 'secret' } }, { mountPath: '/v/a1/b' }));
pod('many-mounts', {
  spec: { volumes: [{ name: 'v', emptyDir: {} }] },
  main: { volumeMounts: Array.from({ length: 130 }, (_, i) => ({ name: 'v', mountPath: `/v/${i}` })) },
});
const items = [
  { key: 'a', path: 'x/y', mode: 0o400 },
  { key: 'b', path: 'z' },
];
for (const [kind, source] of [
  ['config', more => ({ configMap: { name: 'config', ...more } })],
  ['secret', ({ name, ...more } = {}) => ({ secret: { secretName: name ?? 'secret', ...more } })],
])
  each(
    kind,
    {
      all: [source()],
      items: [source({ items })],
      mode: [source({ defaultMode: 0o500 })],
      group: [source({ defaultMode: 0o400, items }), {}, grouped],
      'sub-path': [source(), { subPath: 'a' }],
      'absent-optional': [source({ name: 'absent', optional: true })],
      absent: [source({ name: 'absent' }), {}, unmountable],
      'key-missing': [source({ items: [{ key: 'none', path: 'x' }] }), {}, unmountable],
      'key-optional': [source({ items: [{ key: 'none', path: 'x' }, items[1]], optional: true })],
    },
    args => mounted(...args),
  );
const downward = {
  items: [
    { path: 'labels', ...field('metadata.labels') },
    { path: 'name', mode: 0o440, ...field('metadata.name') },
    { path: 'a/text', ...field("metadata.annotations['text']") },
    { path: 'memory', resourceFieldRef: { containerName: 'main', resource: 'limits.memory', divisor: '1Ki' } },
  ],
};
pod('downward', mounted({ downwardAPI: downward }, {}, { meta: labelled, ...limited }));
pod('downward-annotations', mounted({ downwardAPI: { items: [{ path: 'annotations', ...field('metadata.annotations') }] } }, {}, { meta: labelled }));
const token = { serviceAccountToken: { path: 'token', audience: 'a', expirationSeconds: 700 } };
each(
  'projected',
  {
    all: [[{ configMap: { name: 'config', items } }, { secret: { name: 'secret' } }, { downwardAPI: { items: [downward.items[1]] } }, token]],
    empty: [[]],
    'empty-source': [[{ configMap: { name: 'config' } }, {}]],
    'unclean-paths': [
      [
        { configMap: { name: 'config', items: ['./w', 'd//x', 'd/./y', 'z/'].map(path => ({ key: 'a', path })) } },
        { serviceAccountToken: { path: './token' } },
      ],
    ],
    overlap: [[{ configMap: { name: 'config' } }, { secret: { name: 'secret' } }]],
    'token-user': [[token], { spec: { securityContext: { runAsUser: 999 } } }],
    'token-group': [[token], grouped],
  },
  ([sources, more]) => mounted({ projected: { sources } }, {}, more),
);
pod('account-token', { spec: { automountServiceAccountToken: true }, probe: 'look /var/run/secrets' });
const host = (path, type) => ({ hostPath: { path: path.startsWith('/') ? path : `@HOST@/${path}`, type } });
each(
  'host-path',
  {
    directory: [host('directory', 'Directory'), { readOnly: true }],
    file: [host('file', 'File')],
    untyped: [host('new-untyped')],
    'create-directory': [host('new/directory', 'DirectoryOrCreate')],
    'create-file': [host('new-file', 'FileOrCreate')],
    link: [host('link'), { readOnly: true }],
    device: [host('/dev/null', 'CharDevice')],
    group: [host('grouped'), {}, grouped],
    'sub-path': [host('directory'), { subPath: 'file' }],
    'sub-path-new': [host('narrow'), { subPath: 'a/b' }],
    'sub-path-outside': [host('directory'), { subPath: 'outside' }],
    absent: [host('absent', 'Directory'), {}, unmountable],
    'wrong-type': [host('file', 'Socket'), {}, unmountable],
    'from-host': [host('mounts'), { mountPropagation: 'HostToContainer', readOnly: true }],
    bidirectional: [host('mounts'), { mountPropagation: 'Bidirectional' }, { ...security({ privileged: true }), probe: '' }],
  },
  args => mounted(...args),
);
each('recursive', { disabled: 'Disabled', possible: 'IfPossible', enabled: 'Enabled' }, recursiveReadOnly =>
  mounted(host('mounts'), { readOnly: true, recursiveReadOnly }, { probe: 'look /v' }),
);
pod('mount-at-dev', mounted(host('devices'), { mountPath: '/dev/bus' }, { probe: '' }));
const local = name => [
  {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name },
    spec: {
      capacity: { storage: '1Mi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: `@HOST@/${name}` },
      claimRef: { namespace: 'default', name },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }] } },
    },
  },
  {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: { accessModes: ['ReadWriteOnce'], storageClassName: '', volumeName: name, resources: { requests: { storage: '1Mi' } } },
  },
];
each('claim', { plain: [], group: [false, grouped], 'read-only': [true, grouped] }, ([readOnly, more], name) =>
  mounted({ persistentVolumeClaim: { claimName: `local-${name}`, readOnly } }, {}, { ...more, objects: local(`local-${name}`) }),
);

// What a node agent of another project finds on the host about a pod, here about its own.
const everyVolume = {
  disk: { emptyDir: {} },
  memory: { emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
  config: { configMap: { name: 'config', items: [{ key: 'a', path: 'a' }] } },
  secret: { secret: { secretName: 'secret', items: [{ key: 'a', path: 'a' }] } },
  projected: { projected: { sources: [{ configMap: { name: 'config', items: [{ key: 'b', path: 'b' }] } }] } },
  downward: { downwardAPI: { items: [{ path: 'name', fieldRef: { fieldPath: 'metadata.name' } }] } },
  claim: { persistentVolumeClaim: { claimName: 'local-agent' } },
};
const hostDirectories = { pods: '/var/lib/kubelet/pods', logs: '/var/log', netns: '/var/run/netns', cni: '/etc/cni/net.d' };
pod('host-agent', {
  alone: true,
  objects: local('local-agent'),
  spec: {
    volumes: [
      ...Object.entries(everyVolume).map(([name, source]) => ({ name, ...source })),
      ...Object.entries(hostDirectories).map(([name, path]) => ({ name, hostPath: { path } })),
    ],
  },
  main: {
    securityContext: { privileged: true },
    volumeMounts: [
      ...Object.keys(everyVolume).map(name => ({ name, mountPath: `/v/${name}` })),
      ...Object.entries(hostDirectories).map(([name, path]) => ({ name, mountPath: `/host${path}`, mountPropagation: 'HostToContainer' })),
    ],
  },
  probe: 'quiet;append /v/disk/file written;append /v/memory/file written;wait',
  until: 'waiting',
  then: [['host']],
});

// --- resources ---

const running = { until: 'waiting', then: [['cgroups']] };
const small = { cpu: '100m', memory: '32Mi' };
each(
  'resources',
  {
    none: {},
    guaranteed: { limits: small },
    burstable: { requests: small, limits: { cpu: '1500m', memory: '100M' } },
    'cpu-request': { requests: { cpu: '300m' } },
    'cpu-limit': { limits: { cpu: '200m' } },
    'memory-request': { requests: { memory: '1Gi' } },
    'memory-limit': { limits: { memory: '64Mi' } },
    'tiny-request': { requests: { cpu: '1m' } },
    zero: { requests: { cpu: '0', memory: '0' } },
    'zero-request': { requests: { cpu: '0' }, limits: { cpu: '500m' } },
    'odd-memory': { limits: { memory: '33554433' } },
  },
  resources => ({ main: { resources }, probe: 'wait', ...running }),
);
const sidecar = (name, probe, more) => container(name, probe, { restartPolicy: 'Always', ...more });
const limits = (cpu, bytes) => ({ resources: { limits: { cpu, memory: bytes } } });
each(
  'resources',
  {
    two: { containers: [container('other', 'wait', limits('200m', '16Mi'))] },
    'one-unlimited': { containers: [container('other', 'wait')] },
    init: { initContainers: [container('init', '', limits('400m', '16Mi'))] },
    sidecar: { initContainers: [sidecar('side', 'wait', limits('100m', '16Mi')), container('init', '', limits('100m', '64Mi'))] },
    critical: { priorityClassName: 'system-node-critical' },
  },
  spec => ({ spec, main: { resources: { requests: { cpu: '50m' }, limits: small } }, probe: 'wait', ...running }),
);
pod('resources-classes', { main: { resources: { requests: { cpu: '700m' } } }, probe: 'quiet;wait', until: 'waiting', then: [['classes']], alone: true });
each('resize', { up: { cpu: '300m', memory: '64Mi' }, down: { cpu: '50m', memory: '32Mi' } }, to => ({
  main: { resources: { limits: small } },
  probe: 'quiet;wait',
  until: 'waiting',
  then: [['resize', { requests: to, limits: to }], ['exec', ''], ['cgroups']],
}));
pod('oom', { ...limited, probe: 'quiet;eat 200' });
pod('oom-child', { ...limited, probe: 'quiet;child-eats 200' });

// --- input, output and the end ---

each(
  'streams',
  {
    stdin: { stdin: true },
    once: { stdin: true, stdinOnce: true },
    tty: { tty: true },
    both: { stdin: true, tty: true },
    'tty-user': { tty: true, securityContext: { runAsUser: 999 } },
  },
  main => ({ main }),
);
pod('streams-tty-term', { image: { Env: ['TERM=vt100'] }, main: { tty: true } });
const queries = ['timestamps=true', 'tailLines=0', 'tailLines=1', 'tailLines=2', 'limitBytes=5'].map(query => ['log', query]);
each(
  'log',
  {
    empty: '',
    'no-newline': 'out DONE',
    lines: 'out a%0a%0ab%0ac',
    returns: 'out a%0d%0ab%0dc%0a',
    binary: 'out %00%ff%1b%0a%c3',
    stderr: 'out a%0a;sleep 500;err b%0a;sleep 500;out c%0a',
    long: 'out 40000*x;out %0aend%0a',
    'one-buffer': 'out 16384*x;out %0a',
    'one-buffer-cut': 'out 16384*x',
  },
  steps => ({ probe: `quiet;${steps}`, then: queries }),
);
// It keeps running, because containerd 1.6 drops what it has not read when the container exits.
pod('log-many', { probe: 'quiet;out 20000*line%0a;wait', until: 'waiting', then: queries });
pod('log-tty', { main: { tty: true }, probe: 'quiet;out a%0ab' });
each('exit', { one: 'exit 1', large: 'exit 255', 'like-killed': 'exit 137', crash: 'crash' }, steps => ({ probe: `quiet;${steps}` }));
const message = '/dev/termination-log';
const fallback = { terminationMessagePolicy: 'FallbackToLogsOnError' };
each(
  'message',
  {
    file: [`append ${message} done%0a`],
    long: [`append ${message} 500*0123456789;append ${message} end`],
    binary: [`append ${message} a%ff%00b`],
    path: ['append /tmp/m done;look /tmp/m', { terminationMessagePath: '/tmp/m' }],
    user: [`append ${message} done`, { securityContext: { runAsUser: 999 } }],
    'from-log': ['out a%0aDONE;exit 1', fallback],
    'from-log-success': ['out a%0a', fallback],
    'from-log-and-file': [`out a%0a;append ${message} file;exit 1`, fallback],
    'from-log-lines': ['out 100*line%0a;exit 1', fallback],
    'from-log-bytes': ['out 300*0123456789;out end%0a;exit 1', fallback],
  },
  ([steps, main]) => ({ probe: `quiet;${steps}`, main }),
);
const long = `quiet;append ${message} 400*0123456789`;
pod('message-shared-limit', { spec: { containers: ['b', 'c', 'd'].map(name => container(name, long)) }, probe: long });
const scratch = { spec: { volumes: [{ name: 'v', emptyDir: {} }] }, main: { volumeMounts: [{ name: 'v', mountPath: '/v' }] } };
const restarting = (restartPolicy, more) => ({ ...scratch, spec: { ...scratch.spec, restartPolicy }, ...more });
const restarted = more => ({
  until: 'restarted',
  probe: 'quiet;look /data/x;create /data/x;fail-once /v/mark;wait',
  then: [['log', 'previous=true']],
  ...more,
});
pod('restart-on-failure', restarting('OnFailure', restarted()));
pod('restart-always', restarting('Always', restarted()));
pod('restart-image-volume', restarting('Always', restarted({ image: { Volumes: { '/data': {} } } })));
pod(
  'restart-previous-in-back-off',
  restarting('Always', { probe: 'quiet;append /v/runs x;look /v/runs;exit 1', until: 'backOff', then: [['log', 'previous=true']] }),
);
pod('restart-not-after-success', restarting('OnFailure', { probe: 'quiet' }));
pod('init', { spec: { initContainers: [container('first', ''), container('second', 'quiet')] } });
pod('init-fails', { spec: { initContainers: [container('first', 'quiet;exit 2'), container('second', 'quiet')] } });
pod('init-runs', { spec: { initContainers: [container('first', 'quiet;wait')] }, ...stopped });
pod('init-sidecar', { spec: { initContainers: [sidecar('side', 'quiet;wait')] }, probe: 'quiet;sleep 1000' });
pod('one-of-two-fails', { spec: { containers: [container('other', 'quiet;exit 2')] }, probe: 'quiet' });
pod('deadline', { spec: { activeDeadlineSeconds: 3600 }, probe: 'quiet;wait', until: 'waiting', then: [['deadline']] });
pod('delete-ignored', { spec: { terminationGracePeriodSeconds: 2 }, probe: 'quiet;wait on', ...stopped });
pod('delete-fails', { spec: { restartPolicy: 'Always' }, probe: 'quiet;wait;exit 4', ...stopped });
pod('delete-succeeds', { spec: { restartPolicy: 'Always' }, probe: 'quiet;wait', ...stopped });
pod('delete-unstarted', { main: { image: 'docker.io/probe/absent:1' }, then: [['delete']] });
pod('delete-half-started', { spec: { containers: [container('other', '', { image: 'docker.io/probe/absent:1' })] }, probe: 'quiet;wait', ...stopped });
pod('delete-unmounted', { ...mounted({ configMap: { name: 'absent' } }, {}, unmountable), then: [['delete']] });
pod('exec', { image: { User: 'app', WorkingDir: '/data' }, probe: 'quiet;wait', until: 'waiting', then: [['exec', '']] });
pod('exec-restricted', {
  ...security({ capabilities: { drop: ['ALL'] }, allowPrivilegeEscalation: false, seccompProfile: { type: 'RuntimeDefault' } }),
  probe: 'quiet;wait',
  until: 'waiting',
  then: [['exec', 'exit 3']],
});
each('ephemeral', { plain: {}, target: { targetContainerName: 'main' } }, more => ({
  probe: 'quiet;wait',
  until: 'waiting',
  then: [['ephemeral', container('debug', '', more)]],
}));

// --- hooks and probes ---

const serving = 'quiet;serve 8080;wait';
const get = (path, more) => ({ httpGet: { port: 8080, path, ...more } });
pod('hook-post-start', { main: { lifecycle: { postStart: exec('quiet;append /tmp/hook ran') } }, probe: 'quiet;await /tmp/hook;sleep 1000;look /tmp/hook' });
pod('hook-post-start-fails', { main: { lifecycle: { postStart: exec('quiet;sleep 1000;exit 1') } }, probe: 'quiet;wait', until: 'terminated' });
each(
  'hook-pre-stop',
  { exec: exec(`quiet;append ${message} [hook]`), fails: exec('quiet;exit 1'), sleep: { sleep: { seconds: 1 } }, http: get('/bye'), 'http-500': get('/500') },
  preStop => ({ main: { lifecycle: { preStop } }, probe: serving, ...stopped }),
);
pod('hook-pre-stop-sidecar', {
  spec: {
    ...scratch.spec,
    terminationGracePeriodSeconds: 15,
    initContainers: [sidecar('side', 'quiet;wait', { ...scratch.main, lifecycle: { preStop: exec('quiet;append /v/x ran') } })],
  },
  main: { ...scratch.main, lifecycle: { preStop: exec(`quiet;await /v/x;append ${message} [hook]`) } },
  probe: 'quiet;wait',
  ...stopped,
});
const probed = (handler, until, env) => ({
  main: { env, ports: [{ name: 'web', containerPort: 8080 }], readinessProbe: { ...handler, initialDelaySeconds: 2, periodSeconds: 1, timeoutSeconds: 20 } },
  probe: serving,
  until,
});
each(
  'ready',
  {
    exec: exec('quiet'),
    tcp: { tcpSocket: { port: 'web' } },
    http: get('/'),
    query: get('a b?c=d'),
    fragment: get('/a#b'),
    'whole-url': get('http://other.invalid/a'),
    percent: get('/a%'),
    399: get('/399'),
    'no-location': get('/304'),
    headers: get('/', { httpHeaders: values({ Host: 'example.test', Accept: '', 'User-Agent': 'mine', 'X-A': 'b' }) }),
    redirect: get('/302//there'),
    'redirect-other-host': get('/302/http://other.invalid/500'),
  },
  handler => probed(handler, 'ready'),
);
each(
  'unready',
  { exec: exec('quiet;out no;exit 1'), tcp: { tcpSocket: { port: 9 } }, http: get('/500'), redirect: get('/307//500'), 'redirect-loop': get('/loop') },
  handler => probed(handler, 'event Unhealthy'),
);
pod('ready-exec-variable', probed(exec('$(STEPS)'), 'ready', values({ STEPS: 'quiet' })));
each('probe-fails', { liveness: 'livenessProbe', startup: 'startupProbe' }, kind => ({
  image: { StopSignal: 'SIGINT' },
  main: { [kind]: { ...exec('quiet;exit 1'), initialDelaySeconds: 2, periodSeconds: 1, timeoutSeconds: 20, failureThreshold: 1 } },
  probe: 'quiet;wait',
}));
pod('readiness-gate', { spec: { readinessGates: [{ conditionType: 'example.com/gate' }] }, probe: 'quiet;wait', until: 'waiting' });

// --- sequences: pods that share a volume ---

const sharing = (name, fsGroup, probe, readOnly) => ({
  spec: {
    securityContext: { fsGroup },
    volumes: [{ name: 'v', persistentVolumeClaim: { claimName: `shared-${name}`, readOnly } }],
  },
  main: { volumeMounts: [{ name: 'v', mountPath: '/v' }] },
  probe,
});
each(
  'sequence-shared',
  {
    'other-group': { first: 999, second: 2000 },
    'same-group': { first: 999, second: 999 },
    'no-group': { second: 2000 },
    'read-only': { first: 999, second: 2000, readOnly: true },
    unused: { first: 999, second: 2000, more: { main: {} } },
    // A kubelet unmounts the volume shortly after the pod's end, and the API does not show when.
    finished: { first: 999, second: 2000, before: [['delete'], ['pause', 3000]] },
  },
  ({ first, second, readOnly, more, before = [] }, name) => ({
    ...sharing(name, first, 'quiet;private /v/data;wait'),
    ...more,
    objects: local(`shared-${name}`),
    until: 'waiting',
    then: [...before, ['beside', { ...sharing(name, second, 'quiet;look /v', readOnly), then: [['event', 'AlreadyMountedVolume']] }]],
  }),
);
const idle = { probe: 'quiet;wait', until: 'waiting' };
each(
  'sequence-ephemeral',
  {
    config: { configMap: { name: 'config' } },
    secret: { secret: { secretName: 'secret' } },
    memory: { emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
  },
  source => ({
    ...idle,
    spec: { volumes: [{ name: 'v', ...source }] },
    then: [['ephemeral', container('debug', 'quiet;look /v', { volumeMounts: [{ name: 'v', mountPath: '/v' }] })]],
  }),
);

// --- sequences: programs and servers that finish late, in part or never ---

const finishes = 'append /tmp/done yes';
const hasFinished = ['exec', 'quiet;sleep 5000;look /tmp/done', 'later'];
// containerd waits for ever for a child that keeps the output open, so no row has one.
const programs = {
  'child-late': `quiet;out now;leave 0;sleep 500;out late;${finishes}`,
  'child-later': `quiet;out now;leave 0;sleep 4000;out late;${finishes}`,
  'child-detached': `quiet;out now;leave 3;close-output;sleep 1000;${finishes}`,
  'closes-output': `quiet;out now;close-output;sleep 1000;${finishes};exit 3`,
};
each('sequence-exec', programs, steps => ({ ...idle, then: [['exec', steps], hasFinished] }));
// The flood exceeds the sockets' buffers, so it cannot finish before the client's end is noticed.
each('sequence-abandoned', { silent: 'sleep 2000', writes: 'sleep 1000;out a;sleep 500;out b', floods: 'flood 64', reads: 'read-input' }, steps => ({
  ...idle,
  then: [['abandon', `quiet;out now;${steps};${finishes}`], hasFinished],
}));
pod('sequence-abandoned-terminal', {
  ...idle,
  then: [['abandon', `quiet;out now;sleep 2000;out late;${finishes}`, '-it'], hasFinished],
});
each('sequence-post-start', programs, steps => ({
  ...idle,
  main: { lifecycle: { postStart: exec(steps.replace(/ 3\b/, ' 0')) } },
  then: [hasFinished],
}));
const servers = names => Object.fromEntries(names.split(' ').map(name => [name, get(`/${name}`)]));
const neverEnds = exec('quiet;out now;sleep 600000');
each(
  'sequence-probe',
  {
    ...servers('late never closed head-cut body-cut body-stalls long-body-cut long-body-stalls stays-open hints'),
    'exec-never': neverEnds,
    'exec-child-late': exec(programs['child-late']),
  },
  handler => ({
    main: { readinessProbe: { ...handler, initialDelaySeconds: 2, periodSeconds: 3, timeoutSeconds: 5 } },
    probe: serving,
    until: 'probed',
  }),
);
each('sequence-pre-stop', { ...servers('never body-cut'), 'exec-never': neverEnds }, preStop => ({
  spec: { terminationGracePeriodSeconds: 3 },
  main: { lifecycle: { preStop } },
  probe: serving,
  ...stopped,
}));
pod('sequence-log-tail', { probe: 'quiet;flood 6', then: [['log', 'tailLines=700']] });

// --- fields for the scheduler, and for admission by the node ---

pod('scheduling', {
  spec: {
    os: { name: 'linux' },
    nodeSelector: { 'kubernetes.io/os': 'linux' },
    tolerations: [{ operator: 'Exists' }],
    schedulerName: 'other',
    imagePullSecrets: [{ name: 'absent' }],
    topologySpreadConstraints: [{ maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'ScheduleAnyway' }],
  },
});
each('refused', { selector: { spec: { nodeSelector: { no: 'such' } } }, os: { spec: { os: { name: 'windows' } } } }, row => row);

// These rows vary only text that the agent computes, or repeat the mounts and credentials of other rows. The virtual machine leaves them out.
const portable = new RegExp(
  '^(user|accounts|command|directory|image(?!-volume)|run-as|non-root|hostname|dns|env(?!-resources|-storage)|secret|projected|' +
    'message|(un)?ready(?!-exec)|readiness|scheduling|refused|sequence|time)(-|$)',
);
const dependsOnHost = row => !portable.test(row.name);

// The whole Pod of a row.
function manifest(row) {
  const main = container('main', row.probe ?? '', row.main);
  main.env = [{ name: 'PROBE', value: row.probe ?? '' }, ...(row.main?.env ?? [])];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: row.name, finalizers: ['example.com/observed'], ...row.meta },
    spec: { nodeName: 'node-1', restartPolicy: 'Never', automountServiceAccountToken: false, ...row.spec, containers: [main, ...(row.spec?.containers ?? [])] },
  };
}

const base64 = text => Buffer.from(text, 'latin1').toString('base64');
const sharedObjects = [
  {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'config' },
    data: { a: 'one\n', b: 'two', '1st': 'digit', 'c.d-e': '$(a)' },
    binaryData: { binary: base64('\xff\x01') },
  },
  { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'secret' }, data: { a: base64('sesame'), b: '', '1st': base64('digit') } },
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'web' },
    spec: {
      clusterIP: '10.96.7.7',
      ports: [
        { name: 'http-1', port: 80 },
        { name: 'dns', port: 53, protocol: 'UDP' },
      ],
    },
  },
  { apiVersion: 'v1', kind: 'Service', metadata: { name: 'headless' }, spec: { clusterIP: 'None', ports: [{ port: 80 }] } },
];

module.exports = { rows, dependsOnHost, manifest, sharedObjects };
