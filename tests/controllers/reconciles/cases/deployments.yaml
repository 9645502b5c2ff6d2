history:
  controller: deployment
  ignore: &progress [update deployment web/status, requeue 60?]
  given:
    deployment web: {spec: {replicas: 0, paused: true, revisionHistoryLimit: 0}}
    rs: {owner: deployment web, spec.replicas: 0, status: {replicas: 0, observedGeneration: 1}}
    rs old: &old
      annotations: {deployment.kubernetes.io/revision: "1"}
      spec.template.spec.containers: [{name: main, image: "web:0"}]
    rs new: &new {annotations: {deployment.kubernetes.io/revision: "2", deployment.kubernetes.io/desired-replicas: "0"}}
  cases:
    an empty ReplicaSet beyond the limit is deleted:
      expect: [delete rs old]
      refused: {delete * InternalError: [retry]}
    a paused and edited Deployment keeps the ReplicaSet that wants pods:
      deployment web: {spec.replicas: 1}
      rs new: null
      rs old: {spec.replicas: 1, annotations: {deployment.kubernetes.io/desired-replicas: "1"}}
      expect: []
    a ReplicaSet with pods stays: {rs old: {status.replicas: 1}, expect: []}
    a ReplicaSet with an outdated status stays: {rs old: {generation: 2}, expect: []}
    a terminating ReplicaSet does not count towards the limit:
      deployment web: {spec.revisionHistoryLimit: 1}
      rs terminating: {<<: *old, deleting: true}
      expect: []
    a history within the limit stays: {deployment web: {spec.revisionHistoryLimit: 3}, rs other: *old, expect: []}
    a terminating Deployment changes no ReplicaSet:
      deployment web: {deleting: true}
      expect: []
      stored: {deployment web: {status.conditions.Progressing: null}}
    a paused Deployment without ReplicaSets creates none: {rs old: null, rs new: null, expect: []}
    an orphan is adopted first:
      rs old: {owner: null}
      expect: [patch rs old, requeue 0]
      refused: {get * InternalError: [retry]}
    a terminating owner adopts nothing:
      rs old: {owner: null}
      uncached: {deployment web: {deleting: true}}
      expect: [retry]
    a replaced owner adopts nothing: {rs old: {owner: null}, uncached: {deployment web: {uid: new}}, expect: [retry]}
    a relabelled ReplicaSet is released: {rs old: {labels.app: other}, stored: {rs old: {ownerReferences: null}}}

creation:
  controller: deployment
  given: {deployment web: {spec.minReadySeconds: 7}, rs: {owner: deployment web}}
  cases:
    a new template gets a ReplicaSet:
      expect: [create rs web-589c7d946d, ScalingReplicaSet, update deployment web/status, requeue 601]
      stored:
        rs web-*: {spec.minReadySeconds: 7}
        deployment web: {status.conditions.Progressing.reason: NewReplicaSetCreated}
      refused:
        create * Forbidden: [ReplicaSetCreateError, update deployment web/status, retry]
        update * InternalError: [retry]
        update * NotFound: [requeue 601]
    its own uncached ReplicaSet is no collision: {uncached: {rs web-589c7d946d: {}}, expect: [create * 409, requeue 0]}
    its own terminating ReplicaSet is awaited:
      uncached: {rs web-589c7d946d: {deleting: true}}
      expect: [create * 409, retry]
    another template is a collision:
      uncached: {rs web-589c7d946d: *old}
      stored: &collision {deployment web: {status.collisionCount: 1}}
    another controller is a collision:
      rs web-589c7d946d: {owner: [deployment web, deployment other]}
      stored: *collision
    an existing ReplicaSet is brought up to date:
      rs new: {}
      stored:
        rs new: {spec.minReadySeconds: 7, annotations: {deployment.kubernetes.io/revision-history: null}}
        deployment web: {status.conditions.Progressing.reason: FoundNewReplicaSet}
    a new pod counts as progress:
      rs new: {status.replicas: 1, conditions: {ReplicaFailure: false}}
      stored: {deployment web: {status.conditions: [{type: Available}, {reason: ReplicaSetUpdated}]}}
    without a deadline there is no condition Progressing:
      deployment web: {spec.progressDeadlineSeconds: 2147483647}
      stored: {deployment web: {status.conditions.Progressing: null}}
    Recreate waits until the old pods have ended:
      deployment web: {spec.strategy.type: Recreate}
      rs old: {<<: *old, spec.replicas: 0}
      pod a: {owner: rs old}
      then: [{stored: {rs web-*: null}}, {pod a: {status.phase: Failed}, stored: {rs web-*: {spec.replicas: 1}}}]
    Recreate does not wait for its own terminating pods:
      deployment web: {spec.strategy.type: Recreate}
      rs new: {spec.replicas: 0}
      pod a: {owner: rs new, deleting: true}
      stored: {rs new: {spec.replicas: 1}}

progress:
  controller: deployment
  given:
    deployment web:
      conditions:
        Progressing: &earlier {reason: ReplicaSetUpdated, lastUpdateTime: now-700, lastTransitionTime: now-700}
    rs: {owner: deployment web}
    rs new: {annotations: {deployment.kubernetes.io/revision: "2", deployment.kubernetes.io/desired-replicas: "1"}}
  cases:
    a timeout is a transition and survives a pause:
      expect: &once [update deployment web/status]
      stored: &timed-out
        deployment web: {status.conditions.Progressing: {reason: ProgressDeadlineExceeded, lastTransitionTime: now}}
      then: [{deployment web: {spec.paused: true}, stored: *timed-out}]
    progress is no transition:
      rs new: {status.replicas: 1}
      stored:
        deployment web:
          status.conditions.Progressing: {reason: ReplicaSetUpdated, lastUpdateTime: now, lastTransitionTime: now-700}
    the deadline rests during a pause:
      deployment web: {spec.paused: true}
      expect: *once
      then:
        - {wait: 601, expect: []}
        - deployment web: {spec.paused: false}
          stored: {deployment web: {status.conditions.Progressing.reason: DeploymentResumed}}
    a replaced pod does not reopen a finished rollout:
      deployment web: &finished {conditions: {Progressing: {<<: *earlier, reason: NewReplicaSetAvailable}}}
      rs new: {status.replicas: 1}
      stored: &available-reason {deployment web: {status.conditions.Progressing.reason: NewReplicaSetAvailable}}
    a finished rollout never times out:
      deployment web: *finished
      rs old: {<<: *old, spec.replicas: 0, status.replicas: 1}
      stored: *available-reason
    a rollout is unfinished while an old pod exists:
      deployment web: *finished
      rs old: {<<: *old, spec.replicas: 0, status.replicas: 1}
      rs new: &one {status: {replicas: 1, readyReplicas: 1, availableReplicas: 1}}
      stored: &updated {deployment web: {status.conditions.Progressing.reason: ReplicaSetUpdated}}
    an available old pod does not finish a rollout: {rs old: {<<: [*old, *one]}, stored: *updated}
    the failure of a ReplicaSet is copied:
      rs new: {conditions: {ReplicaFailure: {message: quota}}}
      stored: {deployment web: {status.conditions.ReplicaFailure.message: quota}}
    scaling is reported: {deployment web: {spec.replicas: 2}, message: Scaled up replica set new from 1 to 2}

rollback:
  controller: deployment
  ignore: *progress
  given:
    deployment web: {spec.replicas: 0, annotations: {deprecated.deployment.rollback.to: "0", added: later}}
    rs: {owner: deployment web, spec.replicas: 0}
    rs old: {<<: *old, annotations.cause: first}
    rs new: {<<: *new, annotations.added: later}
  cases:
    revision 0 restores the previous template and annotations:
      expect: [patch deployment web, DeploymentRollback]
      stored:
        deployment web:
          spec.template.spec.containers: [{image: "web:0"}]
          annotations:
            cause: first
            added: null
            deprecated.deployment.rollback.to: null
            deployment.kubernetes.io/revision: null
      refused: {patch * Conflict: [retry]}
    the current revision changes nothing:
      deployment web: {annotations: {deprecated.deployment.rollback.to: "2"}}
      expect: [patch deployment web, DeploymentRollbackTemplateUnchanged]
    an unknown revision is reported:
      deployment web: {annotations: {deprecated.deployment.rollback.to: "9"}}
      expect: [patch deployment web, DeploymentRollbackRevisionNotFound]
    a ReplicaSet without a revision is no target: {rs old: {annotations: null}, message: Unable to find last revision.}
    a paused Deployment is not rolled back: {deployment web: {spec.paused: true}, expect: []}

scaling:
  controller: deployment
  ignore: [update deployment web/status, requeue *, ScalingReplicaSet]
  given:
    deployment web: {spec: {replicas: 4, paused: true, strategy: {rollingUpdate: {maxSurge: 2}}}, status.replicas: 6}
    rs: {owner: deployment web, annotations: {deployment.kubernetes.io/desired-replicas: "4"}}
    rs old: {<<: *old, spec.replicas: 2}
    rs new: {annotations: {deployment.kubernetes.io/revision: "2"}, spec.replicas: 4}
  cases:
    old pods stay while the new pods are unavailable: {expect: []}
    a saturated ReplicaSet replaces the others:
      rs new: &available {status: {replicas: 4, readyReplicas: 4, availableReplicas: 4}}
      stored: {rs old: {spec.replicas: 0}}
    a ReplicaSet that was scaled for another size is not saturated:
      rs new: {<<: *available, annotations: {deployment.kubernetes.io/desired-replicas: "5"}}
      stored: {rs old: {spec.replicas: 2}}
    without a usable annotation the proportions come from the status:
      deployment web: {spec.replicas: 10, spec.template.spec.hostname: edited}
      rs old: {annotations: {deployment.kubernetes.io/max-replicas: "0"}}
      stored: {rs old: {spec.replicas: 4}, rs new: {spec.replicas: 8}}
    scaling to zero leaves no surge:
      deployment web: {spec.replicas: 0}
      stored: {rs old: {spec.replicas: 0}, rs new: {spec.replicas: 0}}
    Recreate does not scale in proportion:
      deployment web: {spec.strategy: {type: Recreate, rollingUpdate: null}}
      expect: []
    a ReplicaSet that wants more pods is not saturated:
      rs old: {spec.replicas: 1}
      rs new: {<<: *available, spec.replicas: 5}
      expect: []
    the remainder of rounding goes to the largest ReplicaSet:
      deployment web: {spec.replicas: 5, status.replicas: 7}
      stored: {rs old: {spec.replicas: 2}, rs new: {spec.replicas: 5}}
    limits that round to zero allow one unavailable pod:
      deployment web: {spec: {paused: false, strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1%}}}}
      rs old: &serving {<<: *available, spec.replicas: 4}
      rs new: {spec.replicas: 0}
      rs empty: {<<: *old, spec.replicas: 0}
      expect: [patch rs old]
      stored: {rs old: {spec.replicas: 3}}
    without a surge maxUnavailable still applies:
      deployment web: {spec: {paused: false, strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 2}}}}
      rs old: *serving
      rs new: {spec.replicas: 0}
      stored: {rs old: {spec.replicas: 2}}
    with a surge maxUnavailable may be zero:
      deployment web: {spec: {paused: false, strategy: {rollingUpdate: {maxUnavailable: 0}}}}
      rs old: *serving
      rs new: {spec.replicas: 2}
      expect: []

replicasets:
  controller: replicaset
  ignore: [update rs web/status]
  given: {rs web: {}, pod: {owner: rs web}}
  cases:
    a missing pod is created:
      expect: [create pod web-, SuccessfulCreate]
      refused: {create * Forbidden: [FailedCreate, retry], update * InternalError: [retry], update * Conflict: []}
    only an active and matching pod is surplus:
      pod a: {deleting: true}
      pod b: {status.phase: Failed}
      pod c: {labels.app: other}
      pod d: {}
      pod e: {}
      expect: [delete pod d, patch pod c, SuccessfulDelete]
      stored: {rs web: {status: {replicas: 2, fullyLabeledReplicas: 2, terminatingReplicas: 1}}}
      refused:
        delete * Forbidden: [patch pod c, FailedDelete, retry]
        delete * NotFound: [patch pod c]
        patch * Conflict: [SuccessfulDelete]
    a terminating ReplicaSet creates and adopts nothing: {rs web: {deleting: true}, pod a: {owner: null}, expect: []}
    a terminating ReplicaSet deletes nothing: {rs web: {deleting: true, spec.replicas: 0}, pod a: {}, expect: []}
    a removed ReplicaSet adopts nothing: {pod a: {owner: null}, uncached: {rs web: null}, expect: [retry]}
    an orphan must meet every requirement:
      rs web: {spec.selector.matchExpressions: [{key: tier, operator: NotIn, values: [test]}]}
      pod a: {ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web, uid: rs-web}]}
      pod b: {owner: null, labels.tier: test}
      expect: [patch pod a]
      stored: {pod a: {ownerReferences: [{controller: true}]}}
    only an active pod is awaited for minReadySeconds:
      rs web: {spec.minReadySeconds: 30, conditions: {Custom: true}}
      pod a: {deleting: true, conditions: {Ready: {lastTransitionTime: now-20}}}
      pod b: {conditions: {Ready: true}}
      expect: [requeue 30]
      stored: {rs web: {status.readyReplicas: 1, status.conditions: [{type: Custom}]}}
    a pod that is ready since an unknown time is not available:
      rs web: {spec.minReadySeconds: 30}
      pod a: {status.conditions: [{type: Ready, status: "True"}]}
      stored: {rs web: {status: {readyReplicas: 1, availableReplicas: null}}}
    an unready pod without all labels is only a replica:
      rs web: {spec.template.metadata.labels.tier: a}
      pod a: {}
      stored: {rs web: {status: {replicas: 1, fullyLabeledReplicas: null, readyReplicas: null}}}
    another failure replaces the condition:
      refusing: create * Forbidden
      rs web: {conditions: {ReplicaFailure: {reason: FailedDelete}}}
      stored: {rs web: {status.conditions: [{reason: FailedCreate}]}}
    a repeated failure keeps its first message:
      refusing: create * Forbidden
      rs web: {conditions: {ReplicaFailure: {reason: FailedCreate, message: first}}}
      stored: {rs web: {status.conditions: [{message: first}]}}
    the failure is cleared when all pods exist:
      rs web: {conditions: {ReplicaFailure: true}}
      pod a: {}
      stored: {rs web: {status.conditions: null}}
    a new orphan wakes the ReplicaSet: {pod a: {}, then: [{}, {pod b: {owner: null}, expect: [patch pod b]}]}
    ended pods do not make a node crowded:
      rs web: {owner: deployment web}
      pod a: {}
      pod b: {spec.nodeName: n2}
      pod c: {spec.nodeName: n2, status.phase: Failed}
      expect: [delete pod a, SuccessfulDelete]

replicationcontrollers:
  controller: replicationcontroller
  cases:
    the selector is a plain map:
      replicationcontroller web: {}
      pod a: {}
      pod b: {labels.app: other}
      expect: [patch pod a, update replicationcontroller web/status]
      then: [{}, {expect: []}]
