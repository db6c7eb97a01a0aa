# Multus wraps the default network, and gives pods a second interface on the hosts' own network.
# needs: multus-daemonset.yml
install_manifest multus-daemonset.yml
rolled_out kube-system daemonset/kube-multus-ds
for i in 2 3; do until_true 60 "Multus has found the default network of node-$i" on "$i" sh -c 'ls /etc/cni/net.d/00-multus.conf*'; done
apply <<'YAML'
apiVersion: k8s.cni.cncf.io/v1
kind: NetworkAttachmentDefinition
metadata: {name: second}
spec:
  config: '{"cniVersion": "0.3.1", "type": "macvlan", "master": "eth0", "capabilities": {"ips": true}, "ipam": {"type": "static"}}'
YAML
start_web
apply <<YAML
apiVersion: v1
kind: Pod
metadata:
  name: twice
  labels: {app: twice}
  annotations: {k8s.v1.cni.cncf.io/networks: '[{"name": "second", "ips": ["$network.100/24"]}]'}
spec:
  nodeName: node-2
  terminationGracePeriodSeconds: 1
  containers: [{name: web, image: "keelson/demo:1"}]
YAML
until_true 60 "a pod with two networks runs" running app=twice 1
expect "its second interface" "inet $network.100/24 .*net1" "$(kubectl exec twice -- ip addr)"
expect "the pod's IP" '^10\.244\.' "$(field pod/twice .status.podIP)"
until_output 10 "an outside host reaches the second interface" 'on twice' on 4 curl -sS -m 2 --noproxy '*' "http://$network.100:8080/"
expect "a pod of the other node, over the default network" 'on web-3' "$(get_from twice "$(field pod/web-3 .status.podIP):8080")"
until_output 10 "a Service responds by its name" 'on web-[23]' get_from twice web
