apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: sample}
spec: {selectors: [&selector {cel: {expression: "true"}}], config: [&config {opaque: {driver: a, parameters: {a: b}}}], extendedResourceName: example.com/a}
cases:
  - {spec.selectors: !list [*selector, 33]}
  - {spec.extendedResourceName: !each [kubernetes.io/a, requests.example.com/a]}
  - spec.selectors.0.cel.expression: !each ["device.attributes['a'].b.lowerAscii().matches('^a.*$')", "device.attributes['a']['b'].contains(device.driver)", "cel.bind(a, device.attributes['a'], a.b.startsWith('a') && a.c.matches('a'))", "device.capacity['a'].b.compareTo(quantity('1')) >= 0", "device.attributes['a'].b.isGreaterThan(semver('1.0.0'))", "device.attributes['a'].all(k, k.matches('a'))", "device.attributes['a'].?b.orValue('') in ['a', 'b']", "device.attributes['a'].b == device.attributes['a'].c"]
  - {spec.config: !list [*config, 33]}
  - {spec.config.0.opaque.parameters: !each [[1], {a: !text [a, 10240]}]}
  - {spec.selectors.0.cel.expression: !each ["1", !text [" ", 10240, "true"], !text ["[0,1,2,3,4,5,6,7,8,9].all(x, ", 6, "true", 1, ")", 6]]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: sample}
spec:
  devices:
    requests:
      - {name: a, exactly: &exactly {deviceClassName: a, allocationMode: ExactCount, count: 1, selectors: [{cel: {expression: "true"}}], tolerations: [{key: a, value: b}], capacity: {requests: {a: "1"}}}}
      - {name: b, firstAvailable: [{<<: *exactly, name: c}]}
    constraints: [{requests: [a], matchAttribute: example.com/a}, {requests: [b/c], distinctAttribute: example.com/a}]
    config: [&config {requests: [a], opaque: {driver: a, parameters: {a: b}}}]
cases:
  - {spec.devices.requests: !list [{name: "a#", exactly: {deviceClassName: a}}, 33]}
  - {spec.devices.requests.1.firstAvailable: !list [{name: "a#", deviceClassName: a}, 9]}
  - {spec.devices.requests.0.exactly.tolerations: !list [{key: a}, 17]}
  - {spec.devices.requests.0.exactly.allocationMode: All}
  - {spec.devices.config: !list [*config, 33]}
  - {spec.devices.constraints.0.requests.0: !each [b/x, b/c/d]}
  - {spec.devices.constraints.0.matchAttribute: !each [a/, a/b/c, a/b-c, !text [a, 64, /b]]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: allocated}
walk: [status]
spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}
status:
  allocation: &allocation
    devices:
      results: [&result {request: a, driver: a, pool: a, device: a, tolerations: [{key: a}], bindingConditions: [A], bindingFailureConditions: [B]}]
      config: [{source: FromClaim, requests: [a], opaque: {driver: a, parameters: {a: b}}}]
    nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}
  reservedFor: [{resource: pods, name: a, uid: a}]
  devices:
    - {driver: a, pool: a, device: a, data: {a: b}, networkData: {ips: [192.0.2.1/24]}, conditions: [&condition {type: A, status: "True", reason: A, message: a, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
cases:
  - {status.reservedFor: !list [{resource: pods, name: a, uid: "#"}, 257]}
  - {status.devices.0.conditions: !list [{<<: *condition, type: "A#"}, 9]}
  - {status.devices.0.shareID: !text [a, 36]}
  - {status.devices.0.data: !each [[1], {a: !text [a, 10240]}]}
  - {status.devices.0.networkData.ips: !each [["2001:DB8::1/64"], !list ["192.0.2.#/24", 17]]}
  - {stored: {metadata.finalizers: [example.com/a], metadata.deletionTimestamp: "2020-01-01T00:00:00Z"}, status.reservedFor.0.uid: b}
  - {stored: &new {status: null}, status.allocation: *allocation, status.allocation.devices.config.0.source: !each ["", Other, FromClass]}
  - {stored: *new, status.allocation: *allocation, status.allocation.nodeSelector: {}}
  - stored: *new
    status.allocation.devices.results.0: !each
      - {}
      - {request: b, driver: a b, pool: a b, device: a b}
      - {<<: *result, pool: a//b}
      - {<<: *result, pool: !text [a/, 130, a]}
      - {<<: *result, adminAccess: true}
      - {<<: *result, shareID: a}
      - {<<: *result, shareID: 6F1F4A0E-3A53-4C5A-9C0C-0C3F0B4F7D11}
      - {<<: *result, consumedCapacity: {a b: -1}}
      - {<<: *result, tolerations: [{key: a b, operator: A, effect: A}]}
      - {<<: *result, bindingConditions: [a b, B]}
      - {<<: *result, bindingConditions: []}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: sample}, spec: {metadata: {labels: {a: b}}, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: devices}
spec:
  driver: a
  nodeName: a
  pool: {name: a, generation: 1, resourceSliceCount: 1}
  devices:
    - name: a
      attributes: {a: {string: a}, b: {version: 1.0.0}}
      allowMultipleAllocations: true
      capacity:
        a: {value: "8", requestPolicy: {default: "3", validRange: {min: "1", max: "7", step: "2"}}}
        b: {value: "8", requestPolicy: {default: "1", validValues: ["1", "3"]}}
      consumesCounters: [{counterSet: a, counters: {a: {value: "1"}}}]
      taints: [&taint {key: a, effect: NoSchedule}]
      bindingConditions: [other]
      bindingFailureConditions: [B]
cases:
  - {spec.devices: !each [!list [{name: "a#"}, 129], !list [{name: "a#", taints: [*taint]}, 65]]}
  - {spec.devices.0.attributes: !map ["a#", {int: 1}, 33]}
  - {spec.devices.0.capacity.a: {value: "1e30", requestPolicy: {default: 1, validRange: {min: 1, max: "1e20", step: 1}}}}
  - {spec.devices.0.taints: !list [*taint, 17]}
  - {spec.devices.0.bindingConditions: !list ["A#", 5]}
  - {spec.devices.0.consumesCounters: !list [{counterSet: "a#", counters: {a: {value: 1}}}, 3]}
  - {spec.devices.0.consumesCounters.0.counters: !map ["a#", {value: 1}, 33]}
  - {spec.devices.0.capacity.a.requestPolicy.validRange: !each [{min: 9}, {min: 3, step: 6}, {min: 1, max: 9}, {min: 1, step: 1u}]}
  - {spec.devices.0.capacity.b.requestPolicy.validValues: !list ["#", 11]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: counters}
spec: {driver: a, pool: {name: a, resourceSliceCount: 1}, nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}, sharedCounters: [{name: a, counters: {a: {value: "1"}}}]}
cases: [{spec.sharedCounters: !list [{name: "a#", counters: {a: {value: 1}}}, 9]}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: spread}
spec: {driver: a, pool: {name: a, resourceSliceCount: 1}, perDeviceNodeSelection: true, devices: [{name: a, nodeName: a}, {name: b, allNodes: true}, {name: c, nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}]}
---
apiVersion: resource.k8s.io/v1
kind: DeviceTaintRule
metadata: {name: sample}
spec: {deviceSelector: {driver: a}, taint: {key: a, effect: NoSchedule}}
status: {conditions: [&condition {type: A, status: "True", reason: A, message: a, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
cases: [{status.conditions: !list [{<<: *condition, type: "A#"}, 9]}]
