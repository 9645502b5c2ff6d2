templates:
  controller: resource-claim
  given:
    pod a: &consumer {spec.resourceClaims: [{name: gpu, resourceClaimTemplateName: t}]}
    resourceclaimtemplate t: {}
  cases:
    a pod gets a claim for its template:
      expect: &created [create resourceclaim a-gpu-, patch pod a/status]
      refused: {create * Forbidden: [FailedResourceClaimCreation, retry], patch * NotFound: []}
    a long name is shortened in both parts:
      pod a: null
      pod a23456789-123456789-123456789-123456789-123456789-123456789: *consumer
      expect: [create resourceclaim a*9-12-gp, patch pod *]
    a missing template is reported:
      resourceclaimtemplate t: null
      resourceclaim other: {}
      expect: [FailedResourceClaimCreation, retry]
    the claim of an interrupted attempt is used:
      resourceclaim c: {owner: pod a, annotations: {resource.kubernetes.io/pod-claim-name: gpu}}
      expect: [patch pod a/status]
    an entry without a claim name needs no claim: {pod a: {status.resourceClaimStatuses: [{name: gpu}]}, expect: []}
    a deleted claim is replaced:
      pod a: &recorded {status.resourceClaimStatuses: [{name: gpu, resourceClaimName: c}]}
      resourceclaim c: {owner: pod a}
      expect: []
      then: [{}, {resourceclaim c: null}, {expect: *created}]
    an uncached claim is not replaced:
      pod a: *recorded
      uncached: {resourceclaim c: {owner: pod a}}
      expect: []
      refused: {get * InternalError: [retry]}
    an orphaned claim is replaced: {pod a: *recorded, resourceclaim c: {}, expect: *created}
    the claim of an earlier pod is replaced: {pod a: *recorded, resourceclaim c: {owner: pod a old}, expect: *created}

reservations:
  controller: resource-claim
  given:
    pod a: {spec.resourceClaims: [{name: gpu, resourceClaimName: c}]}
    resourceclaim c: &allocated
      finalizers: [resource.kubernetes.io/delete-protection, example.com/hold]
      status.allocation.devices.results: [&result {request: r, driver: example.com, pool: p, device: d0}]
      status.reservedFor: [&a {resource: pods, name: a, uid: pod-a}]
  cases:
    a pod that bypassed the scheduler gets a reservation:
      resourceclaim c: {status.reservedFor: null}
      stored: {resourceclaim c: {status.reservedFor: [*a]}}
      refused: {update * Conflict: [retry]}
    an unallocated claim is not reserved: {resourceclaim c: {status: null}, expect: []}
    a pod without claims wakes nothing: {expect: [], then: [{pod b: {}, woken: []}]}
    a terminating pod keeps its devices: {pod a: {deleting: true}, expect: []}
    an unscheduled pod keeps its devices: {pod a: {spec.nodeName: null}, expect: []}
    an uncached pod keeps its devices: {pod a: null, uncached: {pod a: {}}, expect: []}
    the end of the last pod deallocates the claim:
      then:
        - pod a: {status.phase: Succeeded}
          expect: &deallocated [update resourceclaim c/status, patch resourceclaim c]
          stored: {resourceclaim c: {finalizers: [example.com/hold], status.allocation: null}}
      refused: {update * Conflict: [retry]}
    the removal of the last pod deallocates the claim: {then: [{pod a: null, expect: *deallocated}]}
    a namesake does not keep the reservation: {pod a: {uid: new, spec.resourceClaims: null}, expect: *deallocated}
    a consumer that is not a pod keeps the allocation:
      pod a: null
      resourceclaim c: {status.reservedFor: [*a, &widget {resource: widgets, name: a, uid: w}]}
      stored: {resourceclaim c: {status.reservedFor: [*widget]}}
    an allocation that the scheduler did not make stays:
      pod a: null
      resourceclaim c: {finalizers: null}
      stored: {resourceclaim c: {status.reservedFor: null, status.allocation.devices.results: [*result]}}
    a generated claim is deleted only after its pod has finished:
      resourceclaim c: {owner: pod a, status: null}
      expect: []
      then: [{pod a: {status.phase: Failed}, expect: [delete resourceclaim c]}]

evictions:
  controller: device-taint-eviction
  key: default/c
  given:
    pod a: {}
    resourceclaim c: *allocated
    resourceslice: &slice
      spec: {driver: example.com, nodeName: n1, pool: {name: p, generation: 1, resourceSliceCount: 1}}
      spec.devices: [{name: d0, taints: [&taint {key: hot, effect: NoExecute, timeAdded: now}]}]
    resourceslice s: {}
    devicetaintrule: &rule {spec: {deviceSelector: {device: d0}, taint: *taint}}
  cases:
    a pod is marked before it is deleted:
      expect: &evicted [DeviceTaintManagerEviction, patch pod a/status, delete pod a]
      refused: {patch * InternalError: [retry], delete * InternalError: [retry], delete * NotFound: []}
    NoSchedule evicts nothing:
      resourceslice s: {spec.devices: [{name: d0, taints: [{key: hot, effect: NoSchedule}]}]}
      expect: []
    the taint of another device evicts nothing:
      resourceslice s: {spec.devices: [{name: d1, taints: [*taint]}]}
      expect: []
    an outdated slice evicts nothing:
      resourceslice new: {spec.pool.generation: 2, spec.devices: [{name: d0}]}
      expect: []
    only a matching toleration delays the eviction:
      resourceclaim c:
        status.allocation.devices.results:
          - <<: *result
            tolerations:
              - {key: cold, operator: Exists, effect: NoExecute}
              - {key: hot, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      expect: [requeue 30]
    a namesake of the consumer stays: {pod a: {uid: new}, expect: [requeue 1]}
    a terminating pod is left alone: {pod a: {deleting: true}, expect: []}
    a finished pod stays: {pod a: {status.phase: Succeeded}, expect: []}
    only pods are evicted:
      resourceclaim c: {status.reservedFor: [*widget, {<<: *a, apiGroup: example.com}]}
      expect: []
    a rule evicts once it selects the device:
      resourceslice s: null
      devicetaintrule r: {spec.deviceSelector.device: d1}
      expect: []
      then: [{devicetaintrule r: {spec.deviceSelector.device: d0}, expect: *evicted}]
    a rule does not taint the other devices of a claim:
      resourceslice s: null
      devicetaintrule r: {}
      resourceclaim c:
        status.allocation.devices.results:
          - {<<: *result, tolerations: [{operator: Exists, effect: NoExecute}]}
          - {<<: *result, device: d1}
      expect: []

rules:
  controller: device-taint-eviction
  given: {pod a: {}, resourceclaim c: *allocated, devicetaintrule: *rule, devicetaintrule r: {}}
  cases:
    a rule reports its progress:
      devicetaintrule later: {spec.taint.timeAdded: now+5}
      stored: {devicetaintrule r: {status.conditions: [{reason: PodsPendingEviction, status: "True"}]}}
      then:
        - stored:
            devicetaintrule r: {status.conditions: [{reason: Completed, message: 1 pod evicted since *}]}
            devicetaintrule later: {status.conditions: [{reason: NotStarted}]}
        - expect: []
    a missing pod awaits no eviction:
      pod a: null
      stored: &idle {devicetaintrule r: {status.conditions: [{reason: NotStarted}]}}
    a rule for another device has nothing to do: {devicetaintrule r: {spec.deviceSelector.device: d1}, stored: *idle}
    NoSchedule is reported as another effect:
      devicetaintrule r: {spec.taint.effect: NoSchedule}
      stored: {devicetaintrule r: {status.conditions: [{reason: OtherEffect}]}}
    a dry run is reported once:
      devicetaintrule r: {spec.taint.effect: None}
      stored:
        devicetaintrule r: {status.conditions: [{message: "* 1 allocated device selected. 1 pod would be evicted *"}]}
      then: [{resourceclaim c: null, expect: []}]
