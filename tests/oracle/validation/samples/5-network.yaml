apiVersion: v1
kind: Service
metadata: {name: plain}
spec: {selector: {a: b}, ports: [{name: a, port: 1}, {name: b, port: 2}], sessionAffinity: ClientIP, sessionAffinityConfig: {clientIP: {timeoutSeconds: 1}}}
cases:
  - via: &both !each [create, update]
    metadata.annotations: !each [{service.kubernetes.io/topology-mode: a, service.kubernetes.io/topology-aware-hints: b}, {service.beta.kubernetes.io/load-balancer-source-ranges: a}]
  - {via: *both, spec.clusterIP: None, spec.type: !each [NodePort, LoadBalancer]}
  - {spec.clusterIP: None, spec.clusterIPs: [None, 10.96.0.9]}
  - {via: *both, spec.clusterIP: 10.96.0.9, spec.clusterIPs: !each [[10.96.0.8], [10.96.0.9, 10.96.0.8], [10.96.0.9, "2001:db8::1"], [10.96.0.9, "2001:db8::1", 10.96.0.8]]}
  - {spec.clusterIP: !each [10.96.0.9, "2001:db8::1"], spec.ipFamilies: !each [null, [IPv4], [IPv6]]}
  - {via: *both, spec.ipFamilies: !each [[IPv6], [IPv4, IPv4], [IPv4, IPv6], [IPv6, IPv4]], spec.ipFamilyPolicy: !each [null, SingleStack, PreferDualStack]}
  - {spec.clusterIP: !each [10.96.0.1, 192.0.2.1]}
  - {via: "PATCH ?", spec.type: NodePort, spec.ports: [{port: 1, nodePort: 2}]}
  - {spec.externalIPs.0: !each [0.0.0.0, 127.0.0.1, "fe80::1", 224.0.0.1]}
---
apiVersion: v1
kind: Service
metadata: {name: balanced}
spec: {type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 30002, loadBalancerClass: a, loadBalancerSourceRanges: [192.0.2.0/24], ports: [{name: a, port: 1, nodePort: 30001}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.1, ipMode: VIP, hostname: a}]}}
cases:
  - {status.loadBalancer.ingress.0.hostname: 192.0.2.1}
  - {spec.loadBalancerSourceRanges.0: !each [192.0.2.1/24, 192.0.02.0/24, "::ffff:192.0.2.0/120", " 192.0.2.0/24"]}
  - {spec.loadBalancerSourceRanges: null, metadata.annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: "192.0.2.0/24, a"}}
---
{apiVersion: v1, kind: Service, metadata: {name: external}, spec: {type: ExternalName, externalName: a}, cases: [{at: spec, clusterIP: 10.96.0.9, ipFamilies: [IPv4], ipFamilyPolicy: SingleStack}]}
---
{apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {clusterIP: None}}
---
{apiVersion: v1, kind: Endpoints, metadata: {name: sample}, subsets: [{addresses: [{ip: 192.0.2.1}], notReadyAddresses: [{ip: 192.0.2.2}], ports: [{name: a, port: 1}, {name: b, port: 1}]}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: sample}
addressType: IPv4
endpoints: [{addresses: [192.0.2.1], hints: {forZones: [{name: a}], forNodes: [{name: a}]}}]
ports: [{name: a, port: 1}]
cases:
  - {endpoints: !list [{addresses: [192.0.2.1]}, 1001]}
  - {ports: !list [{name: "a#"}, 20001]}
  - {endpoints.0.addresses: !list ["192.0.2.#", 101]}
  - {endpoints.0.hints: !each [{forZones: &nine !list [{name: "a#"}, 9]}, {forNodes: *nine}]}
  - {addressType: !each [IPv4, IPv6, FQDN], endpoints.0.addresses.0: !each ["2001:db8::1", "2001:DB8::1", 127.0.0.1, "", a, a.b., !text [a, 64, .b]]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: sample}
spec:
  ingressClassName: a
  defaultBackend: {service: {name: a, port: {name: a}}}
  tls: [{hosts: [a], secretName: a}]
  rules: [{host: a, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 1}}}}, {path: /b, pathType: ImplementationSpecific, backend: {resource: {apiGroup: a, kind: A, name: a}}}]}}]
status: {loadBalancer: {ingress: [{ip: 192.0.2.1, hostname: a}]}}
cases:
  - {metadata.annotations: {kubernetes.io/ingress.class: b}}
  - {spec.rules.0.host: &hosts !each [192.0.2.1, "*.a", a.*]}
  - {spec.tls.0.hosts.0: *hosts}
  - {status.loadBalancer.ingress.0.hostname: *hosts}
  - {spec.rules.0.http.paths.0.path: !each [/a//b, /a/.., /a%2fb]}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: sample}, spec: {controller: example.com/a, parameters: {apiGroup: a, kind: A, name: a, scope: Namespace, namespace: a}}, cases: [{spec.parameters.scope: Cluster}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: sample}
spec:
  podSelector: &selector {matchLabels: {a: b}}
  policyTypes: [Ingress, Egress]
  ingress: [{from: &peers [{podSelector: *selector, namespaceSelector: *selector}, {ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.0/25]}}], ports: &ports [{port: 5, endPort: 6}]}]
  egress: [{to: *peers, ports: *ports}]
cases: [{spec.ingress.0.from.1.ipBlock.except.0: !each [192.0.2.0/24, 198.51.100.0/25]}]
---
apiVersion: networking.k8s.io/v1
kind: IPAddress
metadata: {name: 192.0.2.1}
spec: {parentRef: {group: a, resource: as, namespace: a, name: a}}
cases: [{metadata.name: !each ["2001:DB8::1", 192.0.2.01]}]
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: sample}
spec: {cidrs: [198.51.100.0/24]}
status: {conditions: [{type: Ready, status: "False", reason: A, message: a, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
cases:
  - {via: !each [create, update], spec.cidrs: !each [[198.51.100.1/24], [198.51.100.0/24, "2001:db8::/112"], [192.0.2.0/24, "2001:DB8::/112"], !list ["192.0.#.0/24", 3]]}
