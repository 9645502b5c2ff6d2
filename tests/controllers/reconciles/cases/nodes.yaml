lifecycle:
  controller: node-lifecycle
  ignore: [RegisteredNode]
  given: {node n1: {}}
  cases:
    the ready pods of an unreachable node become unready:
      node n1: {conditions: {Ready: Unknown}}
      pod a: {conditions: {Ready: true}}
      pod b: {conditions: {Ready: false}}
      expect: [patch node n1, NodeNotReady, patch pod a/status]
      refused:
        patch node * InternalError: [retry]
        patch node * Conflict: [NodeNotReady, patch pod a/status]
        patch pod * InternalError: [retry]
        patch pod * NotFound: []
    a silent node is marked only if its Lease can be checked:
      then: [{wait: 56, expect: [patch node n1/status]}]
      refused: {get lease * InternalError: [retry]}
    a tainted node does not use up the rate of its zone:
      node n2: {conditions: {Ready: false}, spec.taints: [{key: node.kubernetes.io/not-ready, effect: NoExecute}]}
      node n3: &unready {conditions: {Ready: false}}
      then: [{wait: 6, stored: {node n3: {spec.taints: [{effect: NoSchedule}, {effect: NoExecute}]}}}]
    a small unhealthy zone evicts nothing:
      node n2: *unready
      node n3: *unready
      node n4: *unready
      then: [{wait: 6, expect: []}]
    a new Ready condition is a heartbeat:
      node n1: {conditions: {DiskPressure: false, Ready: true}}
      then:
        - {wait: 30, node n1: {conditions: {DiskPressure: false, Ready: {lastHeartbeatTime: now}}}}
        - {wait: 30, expect: []}
    the controller's own condition is no heartbeat:
      then: [{wait: 56}, {expect: [NodeNotReady, patch node n1]}, {wait: 6, expect: []}]
    no node evicts while all nodes are unready:
      node n1: {<<: *unready, spec.taints: [{key: node.kubernetes.io/not-ready, effect: NoExecute}]}
      then: [{wait: 6, stored: {node n1: {spec.taints: [{effect: NoSchedule}]}}}]
    deprecated labels are written once:
      node n1: {labels: {kubernetes.io/os: linux}}
      expect: [patch node n1]
      then: [{expect: []}]

garbage:
  controller: pod-garbage-collector
  given: {pod a: {}}
  cases:
    the pod of a missing node fails before it is deleted:
      expect: []
      then: [{wait: 61, expect: &deleted [patch pod a/status, delete pod a]}]
      refused:
        get node * InternalError: [retry]
        patch * InternalError: [retry]
        patch * NotFound: [delete pod a]
        delete * InternalError: [retry]
        delete * NotFound: []
    a pod with a finalizer shows why it failed:
      pod a: {finalizers: [example.com/hold]}
      then: [{wait: 61, stored: {pod a: {status: {phase: Failed, conditions: [{reason: DeletionByPodGC}]}}}}]
    an uncached node keeps its pods: {then: [{wait: 61, uncached: {node n1: {}}, expect: []}]}
    sweeps resume when a node is removed: {node n1: {}, then: [{wait: 21, node n1: null}, {wait: 61, expect: *deleted}]}
    an out-of-service node loses only its terminating pods at once:
      node n1: *unready
      pod a: {deleting: true}
      pod b: {}
      expect: []
      then: [{node n1: {spec.taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}, expect: *deleted}]

taints:
  controller: taint-eviction
  given: {node n1: {spec.taints: [{key: k, value: v, effect: NoExecute}]}, pod a: {}}
  cases:
    a toleration of another value or effect does not count:
      pod a: {spec.tolerations: [{key: k, value: other}, {key: k, value: v, effect: NoSchedule}]}
      expect: [TaintManagerEviction, patch pod a/status, delete pod a]
      refused: {patch * InternalError: [retry]}
    a recreated pod is evicted too:
      pod a: {spec.tolerations: [{key: k, operator: Exists}]}
      then: [{pod a: {uid: new, spec.tolerations: null}, expect: [TaintManagerEviction, patch *, delete pod a]}]
    the removal of a pod cancels its eviction:
      pod a: &tolerant {spec.tolerations: [{key: k, value: v, effect: NoExecute, tolerationSeconds: 9}]}
      expect: [requeue 9]
      then: [{pod a: null, message: Cancelling deletion of Pod default/a}]
    a change to NoSchedule cancels the eviction:
      pod a: *tolerant
      then: [{node n1: {spec.taints: [{key: other, effect: NoSchedule}]}, message: Cancelling deletion *}]
    an untolerated taint ends the wait:
      pod a: *tolerant
      then: [{node n1: {spec.taints: [{key: other, effect: NoExecute}]}, message: Marking for deletion *}]
    the pod of a missing node is left alone: {node n1: null, expect: []}

stale-disruptions:
  controller: stale-disruption
  given: {pod a: {conditions: {DisruptionTarget: {lastTransitionTime: now-120}}}}
  cases:
    an old condition is reset once: {expect: [update pod a/status], then: [{expect: []}]}
    a terminating pod keeps the condition: {pod a: {deleting: true}, expect: []}
    a pod may vanish during the wait:
      pod a: {conditions: {DisruptionTarget: true}}
      then: [{wait: 121, pod a: null, expect: []}]

ranges:
  controller: node-ipam
  given: {node joined: {annotations: {podium.dev/kubelet-authority: a}}}
  cases:
    an unready local node is not awaited:
      node local: {conditions: {Ready: false, DiskPressure: true}}
      expect: [patch node joined]
    a terminating node gets no range: {node joined: {deleting: true}, expect: []}
    a malformed network of another node is ignored:
      node local: {annotations: {podium.dev/networks: nonsense}}
      expect: [patch node joined]
    a malformed network fails its own node:
      node joined: {annotations: {podium.dev/networks: nonsense}}
      expect: [CIDRAssignmentFailed]
    an exhausted pool is reported:
      node local: {annotations: {podium.dev/networks: 10.0.0.0/8}}
      expect: [CIDRNotAvailable]
