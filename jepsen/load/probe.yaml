# The pod in whose network jepsen-probe measures the Service kubernetes (probes.bash).
apiVersion: v1
kind: Pod
metadata: {name: probe}
spec:
  serviceAccountName: probe
  terminationGracePeriodSeconds: 0
  tolerations:
    - {key: node.kubernetes.io/unreachable, effect: NoExecute, operator: Exists}
    - {key: node.kubernetes.io/not-ready, effect: NoExecute, operator: Exists}
  securityContext: {runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: main
      image: keelson/demo:1
      command: [sleep, "999999"]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      resources: {requests: {cpu: 1m, memory: 4Mi}}
