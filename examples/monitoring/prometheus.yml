# Beside this file lie `token` (access.yaml) and `ca.crt`, the cluster's; MASTERS is the address in your kubeconfig.
global:
  scrape_interval: 15s

scrape_configs:
- &master
  job_name: apiserver
  scheme: https
  authorization: {credentials_file: token}
  tls_config: {ca_file: ca.crt}
  kubernetes_sd_configs:
  - role: endpoints
    api_server: https://MASTERS
    authorization: {credentials_file: token}
    tls_config: {ca_file: ca.crt}
    namespaces: {names: [default]}
  relabel_configs:
  - source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpoint_port_name]
    regex: kubernetes;https
    action: keep

# Agents are asked through the apiserver, which they know.
- job_name: kubelet
  scheme: https
  authorization: {credentials_file: token}
  tls_config: {ca_file: ca.crt}
  kubernetes_sd_configs: &nodes
  - role: node
    api_server: https://MASTERS
    authorization: {credentials_file: token}
    tls_config: {ca_file: ca.crt}
  relabel_configs:
  - {target_label: __address__, replacement: MASTERS}
  - {source_labels: [__meta_kubernetes_node_name], target_label: node}
  - {source_labels: [__meta_kubernetes_node_name], target_label: instance}
  - {source_labels: [__meta_kubernetes_node_name], target_label: __metrics_path__, replacement: /api/v1/nodes/$1/proxy/metrics}
- job_name: kubelet-cadvisor
  scheme: https
  authorization: {credentials_file: token}
  tls_config: {ca_file: ca.crt}
  kubernetes_sd_configs: *nodes
  relabel_configs:
  - {target_label: __address__, replacement: MASTERS}
  - {source_labels: [__meta_kubernetes_node_name], target_label: node}
  - {source_labels: [__meta_kubernetes_node_name], target_label: instance}
  - {source_labels: [__meta_kubernetes_node_name], target_label: __metrics_path__, replacement: /api/v1/nodes/$1/proxy/metrics/cadvisor}
- job_name: kubelet-resource
  scheme: https
  authorization: {credentials_file: token}
  tls_config: {ca_file: ca.crt}
  kubernetes_sd_configs: *nodes
  relabel_configs:
  - {target_label: __address__, replacement: MASTERS}
  - {source_labels: [__meta_kubernetes_node_name], target_label: node}
  - {source_labels: [__meta_kubernetes_node_name], target_label: instance}
  - {source_labels: [__meta_kubernetes_node_name], target_label: __metrics_path__, replacement: /api/v1/nodes/$1/proxy/metrics/resource}

# Each API server relays the metrics of its master's other processes.
- {<<: *master, job_name: etcd, params: {component: [store]}}
- {<<: *master, job_name: kube-controller-manager, params: {component: [controllers]}}
- {<<: *master, job_name: kube-scheduler, params: {component: [scheduler]}}
