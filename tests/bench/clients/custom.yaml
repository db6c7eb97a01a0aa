apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: alerts.bench.example.com}
spec:
  group: bench.example.com
  names: {kind: Alert, plural: alerts}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - {name: Receiver, type: string, jsonPath: .spec.receiver}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [receiver]
              properties:
                receiver: {type: string, pattern: "^[a-z-]+$"}
                rules:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name]
                    properties:
                      name: {type: string}
                      query: {type: string}
                      minutes: {type: integer, minimum: 1, default: 5}
                      labels: {type: object, additionalProperties: {type: string}}
---
apiVersion: bench.example.com/v1
kind: Alert
metadata:
  labels: {app: bench}
spec:
  receiver: on-call
  rules:
    - {name: errors, query: 'rate(shop_errors_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: timeouts, query: 'rate(shop_timeouts_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: retries, query: 'rate(shop_retries_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: restarts, query: 'rate(shop_restarts_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: evictions, query: 'rate(shop_evictions_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: rejections, query: 'rate(shop_rejections_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: conflicts, query: 'rate(shop_conflicts_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
    - {name: drops, query: 'rate(shop_drops_total{job="shop"}[5m]) > 1', labels: {severity: warning}}
