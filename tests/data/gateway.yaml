# What tests/unit/netproxy/ingress_test.c turns into gateway.haproxy.
items:
- {kind: GatewayClass, metadata: {name: ours}, spec: {controllerName: keelson.io/ingress}}
- {kind: GatewayClass, metadata: {name: theirs}, spec: {controllerName: example.com/other}}

- kind: Gateway
  metadata: {name: main, namespace: shop}
  spec:
    gatewayClassName: ours
    listeners:
    - {name: http, port: 80, protocol: HTTP}
    - {name: https, port: 443, protocol: HTTPS, hostname: "*.shop.example", tls: {certificateRefs: [{name: good}]}}
    - {name: no-certificate, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: broken}]}}
    - {name: other-port, port: 8080, protocol: HTTP}
    - {name: tcp, port: 80, protocol: TCP}
    - {name: grpc, port: 80, protocol: HTTP, hostname: grpc.example, allowedRoutes: {kinds: [{kind: GRPCRoute}]}}
- kind: Gateway
  metadata: {name: with-more, namespace: shop}
  spec: {gatewayClassName: ours, addresses: [{value: 192.0.2.9}], listeners: [{name: http, port: 80, protocol: HTTP}]}
- kind: Gateway
  metadata: {name: foreign, namespace: shop}
  spec: {gatewayClassName: theirs, listeners: [{name: http, port: 80, protocol: HTTP}]}

- kind: HTTPRoute # by the listener's host alone, and younger: behind the other one where both match as well
  metadata: {name: any, namespace: shop, creationTimestamp: "2026-01-02T00:00:00Z"}
  spec:
    parentRefs: [{name: main, sectionName: https}]
    rules: [{backendRefs: [{name: web, port: 80}]}]
- kind: HTTPRoute
  metadata: {name: web, namespace: shop, creationTimestamp: "2026-01-01T00:00:00Z"}
  spec:
    parentRefs: [{name: main, sectionName: http}, {name: foreign}]
    hostnames: [a.shop.example, "*.shop.example"]
    rules:
    - backendRefs: [{name: web, port: 80}]
    - matches:
      - {path: {type: PathPrefix, value: /cart/}}
      - {path: {type: Exact, value: /cart}, method: POST}
      - {path: {type: PathPrefix, value: /cart}, headers: [{name: X-Who, value: "it's \"me\" #1"}, {name: x-who, value: second}], queryParams: [{name: q, value: a b}]}
      backendRefs: [{name: cart, port: 8080, weight: 3}, {name: web, port: 80}, {name: web, port: 81, weight: 0}]
- kind: HTTPRoute
  metadata: {name: filters, namespace: shop, creationTimestamp: "2026-01-03T00:00:00Z"}
  spec:
    parentRefs: [{name: main, sectionName: http}]
    hostnames: [f.example]
    rules:
    - matches: [{path: {type: PathPrefix, value: /new}}]
      filters:
      - {type: URLRewrite, urlRewrite: {hostname: inner.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}
      - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: A, value: "100%"}], add: [{name: B, value: b}], remove: [C]}}
      - {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: D, value: d}]}}
      backendRefs: [{name: web, port: 80}, {name: gone, port: 80}]
    - matches: [{path: {type: PathPrefix, value: /old}}]
      filters: [{type: RequestRedirect, requestRedirect: {scheme: https, hostname: b.example, port: 8443, path: {type: ReplaceFullPath, replaceFullPath: /x}}}]
- {kind: HTTPRoute, metadata: {name: regex, namespace: shop}, spec: {parentRefs: [{name: main}], rules: [{matches: [{path: {type: RegularExpression, value: "/[a"}}]}]}}
- {kind: HTTPRoute, metadata: {name: mirror, namespace: shop}, spec: {parentRefs: [{name: main}], rules: [{filters: [{type: RequestMirror}]}]}}
- {kind: HTTPRoute, metadata: {name: timeouts, namespace: shop}, spec: {parentRefs: [{name: main}], rules: [{timeouts: {request: 1s}}]}}
- {kind: HTTPRoute, metadata: {name: lines, namespace: shop}, spec: {parentRefs: [{name: main}], rules: [{matches: [{path: {value: "/a\nglobal"}}]}]}}
- {kind: HTTPRoute, metadata: {name: name, namespace: shop}, spec: {parentRefs: [{name: main}], rules: [{matches: [{headers: [{name: "a) -m found", value: x}]}]}]}}
- {kind: HTTPRoute, metadata: {name: host, namespace: shop}, spec: {parentRefs: [{name: main, sectionName: https}], hostnames: [b.example], rules: []}}
- {kind: HTTPRoute, metadata: {name: outside, namespace: blog}, spec: {parentRefs: [{name: main, namespace: shop}], rules: []}}
- {kind: HTTPRoute, metadata: {name: section, namespace: shop}, spec: {parentRefs: [{name: main, sectionName: none}], rules: []}}
- {kind: HTTPRoute, metadata: {name: nobodys, namespace: shop}, spec: {parentRefs: [{name: foreign}], rules: [{backendRefs: [{name: nobody, port: 80}]}]}}

- {kind: Service, metadata: {name: web, namespace: shop}, spec: {ports: [{port: 80}]}}
- {kind: Service, metadata: {name: cart, namespace: shop}, spec: {ports: [{port: 8080}]}}
- kind: EndpointSlice
  metadata: {name: web-1, namespace: shop, labels: {kubernetes.io/service-name: web}}
  addressType: IPv4
  ports: [{port: 8080}]
  endpoints: [{addresses: [10.244.1.2]}]
