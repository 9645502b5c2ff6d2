daemonsets:
  controller: daemonset
  ignore: [update daemonset web/status]
  given: &daemonset
    daemonset web: {}
    controllerrevision: {owner: daemonset web}
    controllerrevision web-new: {}
    node n1: {}
    pod: {owner: daemonset web, labels.controller-revision-hash: new, conditions: {Ready: true}}
  cases:
    a node gets a pod despite PreferNoSchedule:
      node n1: {spec.taints: [{key: k, effect: PreferNoSchedule}]}
      expect: &created [create pod web-, SuccessfulCreate]
      refused: {create * Forbidden: [FailedCreate, retry], update * InternalError: [retry], update * NotFound: []}
    the younger of two pods is deleted:
      pod a: {}
      pod b: {creationTimestamp: now-9, labels.controller-revision-hash: old}
      expect: &deleted [delete pod a, SuccessfulDelete]
      refused: {delete * Forbidden: [FailedDelete, retry], delete * NotFound: []}
    a succeeded pod is deleted:
      pod a: {status.phase: Succeeded}
      expect: [SucceededDaemonPod, delete pod a, SuccessfulDelete]
    a terminating pod is replaced when it has ended:
      pod a: {deleting: true}
      expect: []
      then: [{pod a: {status.phase: Failed}, expect: *created}]
    an orphan is adopted first: {pod a: {owner: null}, expect: [patch pod a, requeue 0]}
    a misplaced pod stays and is not counted as scheduled:
      daemonset web: {conditions: {Custom: true}}
      node n1: &tainted {spec.taints: [{key: k, effect: NoSchedule}]}
      pod a: {}
      expect: []
      stored:
        daemonset web: {status: {numberMisscheduled: 1, currentNumberScheduled: 0, conditions: [{type: Custom}]}}
    a node that is not selected wakes nothing:
      daemonset web: {spec.template.spec.nodeSelector.disk: ssd}
      then: [{}, {node n2: {}, woken: []}]
    only the unbound pods of a missing node are deleted:
      node n1: null
      pod a:
        spec.nodeName: null
        spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms:
          - matchFields: [{key: metadata.name, operator: In, values: [n1]}]
      pod b: {}
      pod c:
        spec.nodeName: null
        spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms:
          - matchFields: [{key: metadata.name, operator: NotIn, values: [n1]}]
      expect: *deleted
    an unready pod uses up maxUnavailable:
      node n2: {}
      pod a: &outdated {labels.controller-revision-hash: old}
      pod b: {spec.nodeName: n2, conditions: {Ready: false}}
      expect: []
    a surge keeps the old pod until the new pod is available:
      daemonset web: &surge {spec.updateStrategy.rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
      node n2: {}
      pod a: *outdated
      pod b: {conditions: {Ready: false}}
      pod c: {<<: *outdated, spec.nodeName: n2}
      expect: []
      then: [{pod b: {conditions: {Ready: true}}, expect: *deleted}]
    a surge starts no pod on a tainted node:
      daemonset web: *surge
      node n1: *tainted
      pod a: {deleting: true}
      expect: []
    a surge keeps one of two current pods:
      daemonset web: *surge
      pod a: {}
      pod b: {creationTimestamp: now-9}
      expect: *deleted
    a surge keeps one of two outdated pods:
      daemonset web: *surge
      pod a: *outdated
      pod b: {<<: *outdated, creationTimestamp: now-9}
      expect: *deleted
    a surge replaces a terminating pod at once: {daemonset web: *surge, pod a: {deleting: true}, expect: *created}
    a terminating pod is no duplicate: {pod a: {deleting: true}, pod b: {}, expect: []}
    a terminating pod is not evicted again:
      node n1: {spec.taints: [{key: k, effect: NoExecute}]}
      pod a: {deleting: true}
      expect: []
    an update waits for missing pods:
      node n2: {}
      pod a: {<<: *outdated, conditions: {Ready: false}}
      expect: *created
    only a failed pod waits for the back-off:
      pod a: {status.phase: Failed}
      then:
        - {pod b: {status.phase: Failed}, expect: [requeue 1]}
        - {pod b: {status.phase: Succeeded}, expect: [SucceededDaemonPod, delete pod b, SuccessfulDelete]}
    a pod has the generation of its template:
      daemonset web: {annotations: {deprecated.daemonset.template.generation: "3"}}
      stored: {pod web-*: {labels.pod-template-generation: "3"}}
    a heartbeat wakes nothing:
      pod a: {}
      then: [{}, {node n1: {conditions: {Ready: {lastHeartbeatTime: now}}}, woken: []}]

revisions:
  controller: daemonset
  ignore: [update daemonset web/status]
  given: {<<: *daemonset, pod a: {}, daemonset web: {spec: {revisionHistoryLimit: 0, updateStrategy: {type: OnDelete}}}}
  cases:
    a new revision has the annotations of its owner:
      daemonset web: {annotations.cause: first}
      controllerrevision web-new: null
      stored: {controllerrevision web-589c7d946d: {annotations.cause: first}}
      refused: {create * Forbidden: [retry]}
    its own uncached revision is no collision:
      controllerrevision web-new: null
      uncached: {controllerrevision web-589c7d946d: {}}
      expect: [create * 409]
    another owner is a collision:
      controllerrevision web-new: null
      controllerrevision web-589c7d946d: {owner: daemonset other}
      stored: &collision {daemonset web: {status.collisionCount: 1}}
    another template is a collision:
      controllerrevision web-new: null
      controllerrevision web-589c7d946d: &earlier {revision: 1, data.spec.template.spec.hostname: old}
      stored: *collision
    an orphaned revision is adopted:
      controllerrevision web-new: {owner: null}
      expect: [patch controllerrevision web-new]
    only unused revisions are deleted:
      pod a: *outdated
      controllerrevision web-old: *earlier
      controllerrevision web-terminating: {<<: *earlier, deleting: true}
      controllerrevision web-unused: *earlier
      expect: [delete controllerrevision web-unused]
    a terminating owner adopts no revision:
      controllerrevision web-new: {owner: null}
      uncached: {daemonset web: {deleting: true}}
      expect: [retry]
    the newest revision stays although no pod has it:
      pod a: *outdated
      controllerrevision web-old: *earlier
      expect: []

statefulsets:
  controller: statefulset
  ignore: [update statefulset web/status]
  given: &statefulset
    statefulset web: {}
    controllerrevision web-new: {owner: statefulset web}
    pod: {owner: statefulset web, labels.controller-revision-hash: web-new, conditions: {Ready: true}}
    pod web-0: {labels: {statefulset.kubernetes.io/pod-name: web-0}}
  cases:
    the highest ordinal is deleted first:
      pod web-1: &unready {conditions: {Ready: false}}
      pod web-2: {}
      expect: [delete pod web-2, SuccessfulDelete]
      refused:
        delete * Forbidden: [FailedDelete, retry]
        delete * NotFound: []
        update * Conflict: [retry]
        update * NotFound: []
    the first unhealthy pod may be scaled away: {pod web-1: *unready, expect: [delete pod web-1, SuccessfulDelete]}
    a second unready pod waits: {pod web-1: *unready, pod web-2: *unready, expect: []}
    a second pod that does not run waits: {pod web-1: *unready, pod web-2: {status.phase: Unknown}, expect: []}
    a second unavailable pod waits:
      statefulset web: {spec: {replicas: 0, minReadySeconds: 30}}
      pod web-0: {deleting: true, conditions: {Ready: {lastTransitionTime: now-20}}}
      pod web-1: {}
      expect: [requeue 30]
    a terminating pod is not deleted again: {pod web-1: {deleting: true}, expect: []}
    a failed pod is deleted: {pod web-0: {status.phase: Failed}, expect: [delete pod web-0, SuccessfulDelete]}
    a parallel set leaves a terminating pod alone:
      statefulset web: {spec.podManagementPolicy: Parallel}
      pod web-0:
        deleting: true
        status.phase: Failed
        labels: {controller-revision-hash: old, statefulset.kubernetes.io/pod-name: null}
      expect: []
    a taken name is tried again: {pod web-0: {owner: rs other}, expect: [create pod web-0 409, retry]}
    only pods with an ordinal are members:
      pod web-x: {}
      pod other-1: {owner: null}
      expect: [patch pod web-x, requeue 0]
    a lost current revision is replaced:
      statefulset web: {status.currentRevision: lost}
      pod web-0: *unready
      stored: {statefulset web: {status.currentRevision: web-new}}
    Recreate keeps other conditions:
      statefulset web: {conditions: {Custom: true}}
      then: # Only a feature gate lets a new object have this strategy.
        - statefulset web: &recreate {spec.updateStrategy: {type: Recreate, rollingUpdate: null}}
          pod web-0: *outdated
          stored: {statefulset web: {status.conditions: [{type: Custom}, {reason: RecreateInProgress}]}}
    a terminating set neither recreates pods nor deletes revisions:
      statefulset web: {spec.revisionHistoryLimit: 0, deleting: true}
      controllerrevision web-unused: {<<: *earlier, owner: statefulset web}
      pod web-0: *outdated
      expect: []
      then: [{statefulset web: *recreate, expect: [], stored: {statefulset web: {status.conditions: null}}}]
    an orphaned revision is adopted:
      controllerrevision web-new: {owner: null}
      expect: [patch controllerrevision web-new]
    a relabelled pod is released: {pod web-0: {labels.app: other}, expect: [patch pod web-0, requeue 0]}
    a terminating pod holds back the next:
      statefulset web: {spec.replicas: 2}
      pod web-0: {deleting: true}
      expect: []
    a pod that does not run holds back the next:
      statefulset web: {spec.replicas: 2}
      pod web-0: {status.phase: Unknown}
      expect: []
    a pod below the partition gets the current template:
      statefulset web: {spec.updateStrategy.rollingUpdate.partition: 1, status.currentRevision: web-old}
      controllerrevision web-first: {<<: *earlier, owner: statefulset web}
      controllerrevision web-old: &current {revision: 2, owner: statefulset web, data.spec.template.spec.subdomain: old}
      controllerrevision web-new: null
      pod web-0: null
      stored: {pod web-0: {spec.subdomain: old}}
    an update ends when only updated and ready pods remain:
      statefulset web: {status.currentRevision: web-old}
      controllerrevision web-old: *current
      pod web-1: {<<: [*outdated, *unready], deleting: true}
      stored: &updating {statefulset web: {status.currentRevision: web-old}}
      then:
        - {pod web-1: null, pod web-0: *unready, stored: *updating}
        - {pod web-0: {conditions: {Ready: true}}, stored: {statefulset web: {status.currentRevision: web-new}}}
    a terminating set creates no revision:
      statefulset web: {deleting: true}
      controllerrevision web-new: null
      expect: []
    an update skips pods that are up to date:
      statefulset web: {spec.replicas: 2}
      pod web-0: *outdated
      pod web-1: &second {labels: {statefulset.kubernetes.io/pod-name: web-1}}
      expect: [delete pod web-0, SuccessfulDelete]
    a parallel update waits for its unready pod:
      statefulset web: {spec: {replicas: 2, podManagementPolicy: Parallel}, status.currentRevision: web-old}
      controllerrevision web-old: *current
      pod web-0: *outdated
      pod web-1: {<<: [*second, *unready]}
      expect: []
      stored: {statefulset web: {status.conditions: null}}
    a parallel update deletes a broken pod once:
      statefulset web:
        spec: {replicas: 2, podManagementPolicy: Parallel, updateStrategy: {rollingUpdate: {maxUnavailable: 2}}}
      pod web-0: {<<: [*outdated, *unready]}
      pod web-1: *second
      expect: [delete pod web-0, SuccessfulDelete]
      then: [{pod web-0: {conditions: {Ready: true}}, expect: []}]

statefulset-claims:
  controller: statefulset
  ignore: [update statefulset web/status, SuccessfulCreate, SuccessfulDelete, create controllerrevision *]
  given:
    <<: *statefulset
    statefulset web:
      spec.persistentVolumeClaimRetentionPolicy.whenScaled: Delete
      spec.volumeClaimTemplates:
        - metadata: {name: data, annotations: {a: b}}
          spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  cases:
    the claim comes before the pod and replaces the volume of its name:
      statefulset web: {spec.template.spec.volumes: [{name: data, emptyDir: {}}]}
      pod web-0: null
      expect: [create pvc data-web-0, create pod web-0]
      stored: {pvc data-web-0: {annotations.a: b}, pod web-0: {spec.volumes: [{emptyDir: null}]}}
      refused: {create pvc * Forbidden: [FailedCreate, retry], create pvc * AlreadyExists: [create pod web-0]}
    a kept claim is used again: {pod web-0: null, pvc data-web-0: {}, expect: [create pod web-0]}
    a terminating claim is awaited: {pod web-0: null, pvc data-web-0: {deleting: true}, expect: [FailedCreate, retry]}
    the claim of a pod that was scaled away is awaited:
      pod web-0: null
      pvc data-web-0: {owner: pod web-0}
      expect: [retry]
    a pod owns its claim before it is scaled away:
      pod web-1: {}
      pvc data-web-1: {}
      expect: [patch pvc data-web-1, delete pod web-1]
      refused: {patch * Conflict: [retry], patch * NotFound: [delete pod web-1]}
    a terminating set gives no claim to a pod:
      statefulset web: {deleting: true}
      pod web-1: {}
      pvc data-web-1: {}
      expect: []
    a claim is taken back from a pod at once after scaling up:
      statefulset web: {spec.persistentVolumeClaimRetentionPolicy.whenDeleted: Delete}
      pod web-0: *unready
      pvc data-web-0: {owner: pod web-0}
      expect: [patch pvc data-web-0]
      stored: {pvc data-web-0: {ownerReferences: [{kind: StatefulSet}]}}
    a claim stays with the set until its pod is next to be scaled away:
      statefulset web: {spec.persistentVolumeClaimRetentionPolicy.whenDeleted: Delete}
      pod web-0: *unready
      pod web-1: {}
      pvc data-web-1: {owner: statefulset web}
      expect: []
    another controller conflicts with Delete: {pvc data-web-0: {owner: job other}, expect: [ConflictingController]}
    another controller does not conflict with Retain:
      statefulset web: {spec.persistentVolumeClaimRetentionPolicy.whenScaled: Retain}
      pvc data-web-0: {owner: job other}
      expect: []
    a pending pod gets its missing claim: {pod web-0: {status.phase: Pending}, expect: [create pvc data-web-0]}
    a terminating pod gets no claim: {pod web-0: {status.phase: Pending, deleting: true}, expect: []}
    a surplus pod gets no claim: {pod web-0: *unready, pod web-1: {status.phase: Pending}, expect: []}
    a pod that is replaced gets no claim:
      statefulset web: {spec.podManagementPolicy: Parallel}
      pod web-0: {<<: *outdated, status.phase: Pending}
      expect: [delete pod web-0]
    a claim of another controller is used:
      pod web-0: null
      pvc data-web-0: {owner: job other}
      expect: [create pod web-0]
    a new claim belongs to the set that will delete it:
      statefulset web: &with-set {spec.persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Retain}}
      pod web-0: null
      stored: &owned {pvc data-web-0: {ownerReferences: [{kind: StatefulSet}]}}
    a new policy is applied once:
      statefulset web: *with-set
      pvc data-web-0: {}
      expect: [SuccessfulUpdate, patch pvc data-web-0]
      then: [{expect: []}, {statefulset web: {spec.replicas: 0}, stored: *owned}]
    a changed claim does not wake the set:
      pvc data-web-0: {}
      then: [{}, {}, {pvc data-web-0: {labels: {a: b}}, woken: []}]
    a deleted claim is created again after a delay:
      pod web-0: {status.phase: Pending}
      pvc data-web-0: {}
      then: [{pvc data-web-0: null, expect: []}, {wait: 6, expect: [create pvc data-web-0]}]

budgets:
  controller: disruption
  given:
    pdb web: {spec.minAvailable: 50%}
    rs web: {spec.replicas: 3}
    pod: {owner: [configmap other, rs web], conditions: {Ready: true}}
    pod a: {}
  cases:
    a percentage is rounded up and a terminating pod is unhealthy:
      pod b: {deleting: true}
      expect: [update pdb web/status]
      stored: {pdb web: {status: {expectedPods: 3, desiredHealthy: 2, currentHealthy: 1}}}
      refused: {update * InternalError: [retry], update * NotFound: []}
    an uncached workload is read from the server:
      rs web: null
      uncached: {rs web: {}}
      stored: {pdb web: {status.expectedPods: 3}}
    a replaced workload allows no disruption:
      rs web: {uid: new}
      pdb web: {status: {observedGeneration: 1, disruptionsAllowed: 1}}
      stored: {pdb web: {status: {disruptionsAllowed: 0, conditions: [{reason: SyncFailed, observedGeneration: 1}]}}}
    a relabelled pod no longer counts:
      then:
        - {}
        - {pod a: {labels.app: other}, message: No matching pods found, stored: {pdb web: {status.currentHealthy: 0}}}
    a new selector applies to existing pods:
      then: [{pdb web: {spec.selector.matchLabels.app: other}, stored: {pdb web: {status.currentHealthy: 0}}}]
    a number needs no workload:
      pdb web: {spec.minAvailable: 1}
      rs web: null
      pod b: {owner: null}
      expect: [update pdb web/status]
    a pod without a controller is reported: {pod b: {owner: null}, expect: [UnmanagedPods, update pdb web/status]}
    the size of a Deployment replaces that of its ReplicaSet:
      deployment web: {spec.replicas: 8}
      rs web: {owner: deployment web}
      stored: {pdb web: {status.expectedPods: 8}}
    an evicted pod that still runs is reported:
      pdb web: {status.disruptedPods: {a: now-121, b: now}}
      pod b: {deleting: true}
      expect: [NotDeleted, update pdb web/status]
    a refused scale is reported as it is:
      refusing: get rs web/scale Forbidden
      rs web: null
      stored: {pdb web: {status.conditions: [{message: refused}]}}

autoscalers:
  controller: horizontal-pod-autoscaler
  ignore: [requeue *]
  given:
    hpa web: {spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 2}}
    deployment web: {spec.replicas: 3}
    pod:
      spec.containers: [{name: c, image: i, resources: {requests: {cpu: "1"}}}]
      status.startTime: now-999
      conditions: {Ready: {lastTransitionTime: now-999}}
  cases:
    a target above the maximum is scaled down:
      expect: [update deployment web/scale, SuccessfulRescale, &status update hpa web/status]
      stored: {hpa web: {status: {currentReplicas: 3, desiredReplicas: 2, lastScaleTime: now}}}
      refused:
        update deployment * Forbidden: [FailedRescale, *status]
        update hpa * InternalError: [retry]
        update hpa * Conflict: []
    a user's newer scale is not overwritten:
      uncached: {deployment web: {spec.replicas: 1}}
      expect: [update deployment web/scale 409, FailedRescale, *status]
    zero stays without a metric that works without pods:
      then:
        - hpa web: {spec.minReplicas: 0, generation: 2, conditions: {ScaledToZero: true}}
          deployment web: {spec.replicas: 0}
          stored: {hpa web: {status.conditions.ScalingActive.reason: ScalingDisabled}}
    a steady autoscaler notices a changed pod:
      deployment web: {spec.replicas: 1}
      pod a: {}
      then:
        - {wait: 301}
        - {wait: 16, expect: []}
        - {wait: 16, pod a: {status.phase: Failed}}
        - expect: [FailedGetResourceMetric, FailedComputeMetricsReplicas, *status]
    a recommendation delays scaling down for five minutes:
      hpa web: {spec.maxReplicas: 3}
      pod a: {}
      then: [{wait: 16}, {wait: 16, expect: []}, {wait: 301, stored: {deployment web: {spec.replicas: 1}}}]
