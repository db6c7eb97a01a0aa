# keelson chaos run --scenario examples/operator/scenario.yaml
setup:
  - apply: crd.yaml
program: {run: node operator.mjs, replicas: 2, leaderElection: true}
objects: [databases, configmaps, secrets]
workload:
  - apply: shop.yaml
  - {patch: databases/shop, with: {spec: {shards: 1, backup: first}}}
  - {patch: databases/shop, with: {spec: {shards: 3, version: "2"}}}
  - {patch: configmaps/shop-2, with: {metadata: {annotations: {example.com/keep: "yes"}}}}
  - {patch: databases/shop, with: {spec: {shards: 1}}}
  - delete: secrets/shop
  - delete: configmaps/shop-0
  - delete: databases/shop
  - apply: shop.yaml
always:
  - name: the operator deletes no shard that is in service or kept
    rule: >-
      write.verb != 'delete' || !write.author.startsWith('program-') ||
      !write.oldObject.metadata.?labels.shard.hasValue() ||
      databases.all(d, has(d.metadata.deletionTimestamp) || (!has(write.oldObject.metadata.annotations) &&
        int(write.oldObject.metadata.labels.shard) >= d.?status.shards.orValue(0)))
  - name: a password stays as long as its database
    rule: >-
      write.resource != 'secrets' || write.verb == 'create' || !write.author.startsWith('program-') ||
      databases.all(d, has(d.metadata.deletionTimestamp))
  - name: a request gets one backup
    rule: configmaps.filter(c, c.metadata.?labels.backup.hasValue()).size() <= 1
eventually:
  - databases.all(d, d.status.observedGeneration == d.metadata.generation && d.status.shards == d.spec.shards)
timeout: 15s
