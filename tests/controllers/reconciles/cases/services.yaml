endpoints:
  controller: endpoints
  given: &served
    service web: {}
    pod: {status.podIPs: [{ip: "fd00::1"}, {ip: 10.0.0.1}], conditions: {Ready: true}}
    pod a: {}
  cases:
    a named port is found by name and protocol in containers and sidecars:
      service web: {spec.ports: [{port: 80, targetPort: http, appProtocol: h2}]}
      pod a:
        spec.containers:
          - name: main
            image: i
            ports: [{name: other, containerPort: 1}, {name: http, containerPort: 2, protocol: UDP}]
        spec.initContainers:
          - {name: init, image: i, ports: [{name: http, containerPort: 3}]}
          - {name: sidecar, image: i, restartPolicy: Always, ports: [{name: http, containerPort: 4}]}
      stored:
        endpoints web: {subsets: [{addresses: [{ip: 10.0.0.1, nodeName: n1}], ports: [{port: 4, appProtocol: h2}]}]}
    labels follow the Service: {then: [{service web: {labels.a: b}, stored: {endpoints web: {labels.a: b}}}]}
    an outdated mark of truncation is removed:
      then:
        - endpoints web: {annotations: {endpoints.kubernetes.io/over-capacity: truncated, a: b}}
          stored: {endpoints web: {annotations: {endpoints.kubernetes.io/over-capacity: null, a: b}}}
    an ExternalName has no endpoints:
      service web: {spec: {type: ExternalName, externalName: example.com, clusterIP: null}}
      expect: []
    a headless Service is labelled and has host names:
      service web: &headless {spec.clusterIP: None}
      pod a: &named {spec: {hostname: h, subdomain: web}}
      stored: {endpoints web: {labels: &label {service.kubernetes.io/headless: ""}, subsets.0.addresses.0.hostname: h}}
      then: [{expect: []}, {pod a: null, stored: {endpoints web: {subsets: null}}}]
    managed Endpoints without a Service are deleted:
      service web: null
      endpoints web: {labels: {endpoints.kubernetes.io/managed-by: endpoint-controller}}
      endpoints manual: {}
      expect: [delete endpoints web]

slices:
  controller: endpointslice
  given:
    <<: *served
    endpointslice:
      owner: service web
      labels: {kubernetes.io/service-name: web, endpointslice.kubernetes.io/managed-by: endpointslice-controller.k8s.io}
      addressType: IPv4
      endpoints: []
  cases:
    a slice has the application protocol but no reserved label:
      service web: {labels: {service.kubernetes.io/headless: ""}, spec.ports: [{port: 80, appProtocol: h2}]}
      stored: {endpointslice web-*: {ports: [{appProtocol: h2}], labels: {service.kubernetes.io/headless: null}}}
    a slice of another family is deleted:
      endpointslice s: {addressType: IPv6}
      expect: [create endpointslice web-, delete endpointslice s]
      refused: &deletion {delete * InternalError: [retry], delete * NotFound: []}
    slices that are not needed are deleted:
      then:
        - endpointslice empty: {ports: [{port: 80}]}
          endpointslice other: {ports: [{port: 81}]}
          expect: [delete endpointslice empty, delete endpointslice other]
    each family has its own addresses:
      endpointslice v4: {}
      then:
        - service web: {spec.ipFamilies: [IPv4, IPv6]}
          expect: [create endpointslice web-]
          stored: {endpointslice web-*: {endpoints: [{addresses: ["fd00::1"]}]}}
    only ready endpoints with a node get hints:
      service web: {spec.trafficDistribution: PreferSameNode}
      pod b: {conditions: {Ready: false}}
      pod c: {spec.nodeName: null}
      stored: {endpointslice web-*: {endpoints: [{hints: {forNodes: [{name: n1}]}}, {hints: null}, {hints: null}]}}
    unready pods and control plane nodes do not count for zones:
      service web: {annotations: {service.kubernetes.io/topology-mode: Auto}}
      node n1: {labels: {topology.kubernetes.io/zone: a}, status.allocatable.cpu: "1"}
      node n2: {labels: {topology.kubernetes.io/zone: b}, status.allocatable.cpu: "1"}
      node n3: {labels: {node-role.kubernetes.io/control-plane: ""}}
      pod b: {conditions: {Ready: false}}
      message: Insufficient number of endpoints (1 endpoints, 2 zones)*
      then: [{expect: []}]
    a headless Service is labelled and has host names:
      service web: *headless
      pod a: *named
      node n1: {labels: {topology.kubernetes.io/zone: a}}
      stored: {endpointslice web-*: {labels: *label, endpoints: [{hostname: h, zone: a, hints: null}]}}
    a terminating pod serves but is not ready:
      pod a: {deleting: true}
      stored: {endpointslice web-*: {endpoints.0.conditions: {ready: false, serving: true, terminating: true}}}
    an empty slice is used again: {endpointslice s: {ports: [{port: 80}]}, expect: [update endpointslice s]}
    the slice of another manager is left alone:
      endpointslice s: &foreign
        addressType: IPv4
        labels: {kubernetes.io/service-name: web, endpointslice.kubernetes.io/managed-by: other}
      expect: [create endpointslice web-]

mirrors:
  controller: endpointslice-mirroring
  given:
    service web: {spec.selector: null}
    endpoints web: {subsets: [{addresses: [{ip: 10.0.0.1, hostname: h}], ports: [{port: 80, appProtocol: h2}]}]}
  cases:
    a slice follows the fields, labels and annotations:
      stored: {endpointslice web-*: {endpoints: [{hostname: h}], ports: [{appProtocol: h2}]}}
      then:
        - {endpoints web: {labels.a: b}, stored: {endpointslice web-*: {labels.a: b}}}
        - endpoints web: {annotations: {a: b, kubectl.kubernetes.io/last-applied-configuration: "{}"}}
          stored: {endpointslice web-*: {annotations: {a: b, kubectl.kubernetes.io/last-applied-configuration: null}}}
        - {endpoints web: {annotations: null}, stored: {endpointslice web-*: {annotations: null}}}
    another family needs a new slice:
      then:
        - endpoints web: {subsets: [{addresses: [{ip: "fd00::1"}]}]}
          expect: [create endpointslice *, delete endpointslice *]
      refused: *deletion
    terminating Endpoints are not mirrored: {endpoints web: {deleting: true}, expect: []}
    a lock is not mirrored: {endpoints web: {annotations: {control-plane.alpha.kubernetes.io/leader: a}}, expect: []}
    Endpoints without a Service are not mirrored: {service web: null, expect: []}
    the slice of another manager is left alone:
      endpointslice s: *foreign
      expect: [create endpointslice web-]
      then: [{expect: []}]

addresses:
  controller: ip-address
  given:
    service web: {}
    ipaddress: &address
      labels: {ipaddress.kubernetes.io/managed-by: ipallocator.k8s.io}
      spec.parentRef: {resource: services, namespace: default, name: web}
  cases:
    only an outdated address of the Service is deleted:
      ipaddress 10.96.0.6: {spec.parentRef.resource: pods}
      ipaddress 10.96.0.7: {labels: null}
      ipaddress 10.96.0.8: {}
      ipaddress 10.96.0.9: {}
      expect: [delete ipaddress 10.96.0.8]
      refused: *deletion

ranges:
  controller: service-cidr
  ignore: [patch servicecidr r/status]
  given:
    servicecidr r:
      spec.cidrs: [10.1.0.0/24]
      finalizers: [networking.k8s.io/service-cidr-finalizer]
      deleting: true
    ipaddress: *address
  cases:
    an address outside a deleted range does not hold it: {ipaddress 10.2.0.1: {}, expect: [requeue 10]}
    a range is needed again when the covering range is removed:
      ipaddress 10.1.0.1: {}
      servicecidr wide: {spec.cidrs: [10.1.0.0/16]}
      then: [{servicecidr wide: null, expect: [requeue 300]}]

load-balancers:
  controller: load-balancer
  given: {service: {spec.type: LoadBalancer}, service a: {}, service b: {spec.clusterIP: 10.96.0.8}}
  cases:
    two new Services get different addresses:
      stored:
        service a: &first {status.loadBalancer.ingress: [{ip: 192.0.2.1}]}
        service b: &second {status.loadBalancer.ingress: [{ip: 192.0.2.2}]}
    a Service keeps its address after a restart: {service a: *second, stored: {service a: *second, service b: *first}}
    a requested address that is in use is refused:
      service a: {spec.loadBalancerIP: 192.0.2.1}
      service b: *first
      expect: [NoAddress, requeue 30]
