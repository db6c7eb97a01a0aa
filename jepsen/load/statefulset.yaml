# The pods of the workload statefulset (workload_statefulset.c), which expects this name and two replicas.
# Each container draws a number when it starts, its instance. Responses are EDN:
#   POST /cgi-bin/volume?ELEMENT   [ordinal instance], after the element has been synced to the volume
#   GET /cgi-bin/volume            [ordinal instance [element…] [instance…]]
# The last list is the order in which instances have used the volume. Two that run at once alternate in it.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: volume}
spec:
  replicas: 2
  serviceName: volume
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: volume}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: local-path, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
  template:
    metadata: {labels: {app: volume}}
    spec:
      automountServiceAccountToken: false
      # The shell ignores SIGTERM, so a pod runs this long after its deletion. A premature successor would overlap it.
      terminationGracePeriodSeconds: 3
      tolerations:
        - {key: node.kubernetes.io/unreachable, effect: NoExecute, operator: Exists, tolerationSeconds: 2}
        - {key: node.kubernetes.io/not-ready, effect: NoExecute, operator: Exists, tolerationSeconds: 2}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: volume}}}
      securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: main
          image: keelson/demo:1
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /data}]
          command:
            - sh
            - -ec
            - |
              name=`hostname`
              random=`cut -c 1-7 /proc/sys/kernel/random/uuid`
              export ORDINAL=${name##*-} INSTANCE=`printf %d 0x1$random`
              mkdir -p /tmp/www/cgi-bin
              cat >/tmp/www/cgi-bin/volume <<'END'
              #!/bin/sh
              case $QUERY_STRING in
              '') lists="[`cat /data/elements`] [`cat /data/instances`]" ;;
              *[!0-9]* | ??????????*) false ;;
              *) echo "$QUERY_STRING" >>/data/elements && sync -d /data/elements ;;
              esac || { printf 'Status: 500 Failed\r\n\r\n'; exit; }
              printf 'Content-Type: text/plain\r\n\r\n[%s %s %s]\n' "$ORDINAL" "$INSTANCE" "$lists"
              END
              chmod +x /tmp/www/cgi-bin/volume
              touch /data/elements /data/instances
              sync /data
              httpd -p 8080 -h /tmp/www
              while :; do
                [ "`tail -n 1 /data/instances`" = "$INSTANCE" ] || echo "$INSTANCE" >>/data/instances
                sleep 0.5
              done
