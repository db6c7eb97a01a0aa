// Writes the images of tests/differential/node as an OCI layout: one for each distinct `image` and `layers` in node_pods.js.
'use strict';
const { execFileSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const path = require('path');

const passwd = 'root:x:0:0:root:/root:/bin/sh\napp:x:999:998::/home/app:/bin/sh\nsolo:x:500:501::/home/solo:/bin/sh\n';
const group = 'root:x:0:\nwheel:x:10:root\nstaff:x:50:other,app\naudio:x:29:app\napp:x:998:\nsolo:x:502:solo\n';
// Path → content, or {link}, or {mode, owner, content}; a path that ends in "/" is a directory.
const layers = {
  program: { probe: { program: true, mode: 0o755 }, 'bin/linked': { link: '/probe' }, 'tmp/': { mode: 0o1777 }, 'etc/': {} },
  files: {
    'etc/passwd': passwd,
    'etc/group': group,
    'data/': { mode: 0o2750, owner: [999, 50] },
    'data/seed': { content: 'seed', mode: 0o640, owner: [999, 998] },
    'data/below/': { mode: 0o777 },
    'data/below/link': { link: '/etc/passwd' },
    link: { link: '/data' },
    'run/': {},
    'var/run': { link: '/run' },
  },
  linked: { 'accounts/passwd': passwd, 'accounts/group': group, 'etc/passwd': { link: '/accounts/passwd' }, 'etc/group': { link: '../accounts/group' } },
  'linked-outside': { 'etc/passwd': { link: `${'../'.repeat(20)}usr/share/base-passwd/passwd.master` } },
  comments: { 'etc/passwd': `# users\n\n${passwd}`, 'etc/group': `# groups\n\n${group}odd:x:60\nlast:x:61:app` },
  etc: { 'etc/hosts': 'image\n', 'etc/hostname': 'image\n', 'etc/resolv.conf': { link: '/run/resolv.conf' } },
};

const sha256 = bytes => crypto.createHash('sha256').update(bytes).digest('hex');
const description = row => ({ config: { Entrypoint: ['/probe'], ...row.image }, layers: row.layers ?? ['program', 'files'] });
const imageName = row => `probe/${sha256(JSON.stringify(description(row))).slice(0, 12)}:1`;

function archive(directory, files, program) {
  for (const [name, value] of Object.entries(files)) {
    const file = typeof value === 'string' ? { content: value } : value,
      at = path.join(directory, name);
    fs.mkdirSync(name.endsWith('/') ? at : path.dirname(at), { recursive: true, mode: 0o755 });
    if (file.link) {
      fs.symlinkSync(file.link, at);
      continue;
    }
    if (!name.endsWith('/')) fs.writeFileSync(at, file.program ? fs.readFileSync(program) : file.content);
    fs.chownSync(at, ...(file.owner ?? [0, 0]));
    fs.chmodSync(at, file.mode ?? (name.endsWith('/') ? 0o755 : 0o644));
  }
  return execFileSync('tar', ['-C', directory, '--numeric-owner', '-c', '.'], { maxBuffer: 1 << 26 });
}

// `layout` already has the pause image.
function write(layout, rows, program, scratch) {
  const blob = (type, bytes) => {
    fs.writeFileSync(`${layout}/blobs/sha256/${sha256(bytes)}`, bytes);
    return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${sha256(bytes)}`, size: Buffer.byteLength(bytes) };
  };
  const stored = Object.fromEntries(Object.entries(layers).map(([name, files]) => [name, blob('layer.v1.tar', archive(`${scratch}/${name}`, files, program))]));
  const index = JSON.parse(fs.readFileSync(`${layout}/index.json`));
  const key = 'org.opencontainers.image.ref.name';
  index.manifests = index.manifests.filter(entry => entry.annotations[key] === 'keelson/pause:1');
  for (const [name, image] of new Map(rows.map(row => [imageName(row), description(row)]))) {
    const own = image.layers.map(layer => stored[layer]);
    const config = blob(
      'config.v1+json',
      JSON.stringify({
        architecture: process.arch === 'x64' ? 'amd64' : process.arch,
        os: 'linux',
        config: image.config,
        rootfs: { type: 'layers', diff_ids: own.map(layer => layer.digest) },
      }),
    );
    const manifest = JSON.stringify({ schemaVersion: 2, mediaType: 'application/vnd.oci.image.manifest.v1+json', config, layers: own });
    index.manifests.push({ ...blob('manifest.v1+json', manifest), annotations: { [key]: name } });
  }
  fs.writeFileSync(`${layout}/index.json`, JSON.stringify(index));
}

module.exports = { imageName, layers, sha256, write };
