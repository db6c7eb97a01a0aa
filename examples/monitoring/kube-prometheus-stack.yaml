# Values for the Helm chart kube-prometheus-stack. The chart looks for pods of the control plane, kube-proxy and CoreDNS.
# In keelson these are processes of the hosts, so the jobs below find them. The chart's rules and dashboards stay on.
kubeControllerManager: &no-pods {service: {enabled: false}, serviceMonitor: {enabled: false}}
kubeScheduler: *no-pods
kubeEtcd: *no-pods
kubeProxy: *no-pods
coreDns: *no-pods

prometheus:
  prometheusSpec:
    additionalScrapeConfigs:
    # Each API server relays the metrics of its master's other processes.
    - &master
      job_name: kube-scheduler
      params: {component: [scheduler]}
      scheme: https
      authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
      tls_config: {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt, server_name: kubernetes}
      kubernetes_sd_configs:
      - {role: endpointslice, namespaces: {names: [default]}, selectors: [{role: endpointslice, label: kubernetes.io/service-name=kubernetes}]}
    - {<<: *master, job_name: kube-controller-manager, params: {component: [controllers]}}
    - {<<: *master, job_name: kube-etcd, params: {component: [store]}}
    - job_name: kube-proxy
      kubernetes_sd_configs: [{role: node}]
      relabel_configs: [{source_labels: [__address__], regex: '(.+):\d+', replacement: '$1:10256', target_label: __address__}]
    - job_name: coredns
      kubernetes_sd_configs:
      - {role: endpointslice, namespaces: {names: [kube-system]}, selectors: [{role: endpointslice, label: kubernetes.io/service-name=kube-dns}]}
      relabel_configs: [{source_labels: [__meta_kubernetes_endpointslice_port_name], regex: metrics, action: keep}]

# A lost master is no longer a target, so the chart's etcdMembersDown does not see it. The other members of the store do.
additionalPrometheusRulesMap:
  keelson:
    groups:
    - name: keelson
      rules:
      - alert: KeelsonMasterDown
        expr: max by (To) (rate(etcd_network_peer_sent_failures_total{job="kube-etcd"}[2m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: 'The store cannot reach its member {{ $labels.To }}. Run `keelson status` on a master.'}
