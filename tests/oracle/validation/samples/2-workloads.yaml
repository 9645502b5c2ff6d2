apiVersion: apps/v1
kind: Deployment
metadata: {name: sample}
spec:
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Always, containers: [{name: c, image: a}]}}
status: {replicas: 1, readyReplicas: 1, collisionCount: 1}
cases:
  - {spec.template.spec.activeDeadlineSeconds: 1}
  - {via: status, spec.replicas: a}
  - {via: "PATCH /scale?dryRun=All", spec.replicas: -1}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: sample}
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Always, containers: [{name: c, image: a}]}}
status: {replicas: 1, readyReplicas: 1}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: sample}
spec:
  selector: {a: b}
  template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Always, containers: [{name: c, image: a}]}}
status: {replicas: 1, readyReplicas: 1}
cases:
  - {spec.template.spec.activeDeadlineSeconds: 1}
  - {stored: {metadata.annotations: {non-convertible.kubernetes.io/selector: a}}, spec.selector.a: c, spec.template.metadata.labels.a: c}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: sample}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Always, containers: [{name: c, image: a}]}}
status: {collisionCount: 1}
cases:
  - {spec.template.spec.activeDeadlineSeconds: 1}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: sample}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1, maxUnavailable: 1}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Retain}
  ordinals: {start: 1}
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Always, containers: [{name: c, image: a, volumeMounts: [{name: v, mountPath: /v}]}]}}
  volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: "1"}}}}]
status: {replicas: 1, readyReplicas: 1, collisionCount: 1}
cases:
  - {spec.template.spec.activeDeadlineSeconds: 1}
---
{apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: sample}, revision: 1, data: {a: b}, cases: [{data: !each [[1], a]}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: plain}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}}
status: {startTime: "2020-01-02T00:00:00Z", succeeded: 1, failed: 1, uncountedTerminatedPods: {succeeded: [a], failed: [b]}}
cases:
  - {spec.selector.matchLabels.a: b, spec.template.metadata.labels.a: b, spec.manualSelector: !each [true, false]}
  - {spec.podReplacementPolicy: Other}
  - {spec.template.metadata.labels.job-name: other}
  - {spec.managedBy: !each [example.com/a, A B/a, example.com/a b, !text [example.com/, 1, a, 60]]}
  - status.conditions: !each
      - [&complete {type: Complete, status: "True"}]
      - [&failed {type: Failed, status: "True"}]
      - [*complete, *failed, &met {type: SuccessCriteriaMet, status: "True"}, &target {type: FailureTarget, status: "True"}]
      - [*met, *target]
  - {at: status, conditions: [*failed, *target], uncountedTerminatedPods: null, startTime: null, active: 1, terminating: 1}
  - {stored: &done {status: {startTime: "2020-01-02T00:00:00Z", completionTime: "2020-01-03T00:00:00Z", conditions: [*met, *complete]}}, status.conditions: null}
  - {stored: *done, status.completionTime: !each ["2020-01-01T00:00:00Z", "2020-01-04T00:00:00Z"]}
  - {stored: &suspended {spec.suspend: true, status: null}, spec.template.spec.nodeSelector.a: b}
  - {stored: *suspended, spec.template.spec.containers.0: !each [{name: c, image: b}, {name: c, image: a, resources: {limits: {cpu: 1}}}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: indexed}
spec:
  completionMode: Indexed
  completions: 4
  backoffLimitPerIndex: 1
  maxFailedIndexes: 1
  podReplacementPolicy: Failed
  successPolicy: {rules: [{succeededIndexes: "0", succeededCount: 1}]}
  podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {containerName: c, operator: In, values: [1, 3]}}, &rule {action: Ignore, onPodConditions: [{type: A, status: "True"}]}]}
  template: {spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}
status: {completedIndexes: "0", failedIndexes: "1"}
cases:
  - {at: spec, completions: 200000, parallelism: !each [1, 20000, 200000], maxFailedIndexes: !each [null, 1, 20000, 150000]}
  - {at: spec, completions: null, parallelism: 1, successPolicy: null}
  - {spec.template.spec.restartPolicy: OnFailure}
  - {spec.podFailurePolicy.rules: !list [*rule, 21]}
  - {spec.podFailurePolicy.rules.0.onExitCodes.values: !list [1, 256]}
  - {spec.podFailurePolicy.rules.1.onPodConditions: !list [{type: A}, 21]}
  - {spec.successPolicy.rules: !list [{succeededCount: 1}, 21]}
  - {spec.successPolicy.rules.0.succeededIndexes: !each ["4", "1,0", 1-1, 0-1-2, !text ["0", 65537]]}
  - {status.failedIndexes: !each ["0", "4"]}
  - {status.conditions: [{type: Complete, status: "True"}]}
  - {metadata.name: !text [a, 63]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: sample}
spec: {schedule: "@daily", timeZone: Etc/UTC, jobTemplate: {spec: {backoffLimit: 1, template: {spec: {restartPolicy: Never, containers: [{name: c, image: a}]}}}}}
cases:
  - {spec.schedule: !each ["TZ=UTC 0 0 * * *", "60 * * * *", "* * * * * *", "@every 1x", "*/0 * * * *", "0 0 * * 7"]}
  - {spec.timeZone: !each [Local, Europe/Atlantis]}
  - {at: spec.jobTemplate.spec, selector: !each [null, {}], manualSelector: !each [true, false]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: sample}
spec:
  maxReplicas: 5
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 1}}}
    - {type: ContainerResource, containerResource: {name: cpu, container: c, target: {type: Utilization, averageUtilization: 1}}}
    - {type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: "1"}}}
    - {type: Object, object: {metric: {name: a}, describedObject: {apiVersion: v1, kind: Service, name: a}, target: {type: Value, value: "1"}}}
    - {type: External, external: {metric: {name: a, selector: {matchLabels: {a: b}}}, target: {type: Value, value: "1"}}}
  behavior: {scaleUp: &rules {policies: [{type: Pods, value: 1, periodSeconds: 1800}]}, scaleDown: *rules}
cases:
  - {spec.minReplicas: 0, spec.metrics: null}
  - {spec.scaleTargetRef.apiVersion: a/b/c}
  - {spec.behavior.scaleUp.policies: []}
  - {spec.behavior.scaleUp.policies.0.periodSeconds: 1801}
  - {spec.metrics.2.containerResource: {}}
  - {spec.metrics.1.containerResource.target.averageValue: 1, spec.metrics.4.external.target.averageValue: 1}
---
{apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, metadata: {name: v1}, spec: {maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: sample}
spec: {maxUnavailable: 1, selector: {matchLabels: {a: b}}}
status: {conditions: [{type: A, status: "True", reason: A, message: a, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
cases:
  - {spec: !each [{minAvailable: -1}, {minAvailable: 101%}]}
  - {status.conditions.0.reason: !text [a, 1025]}
  - {status.conditions.0.message: !text [a, 32769]}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: sample}
value: 1
cases: [{value: 1000000001}, {metadata.name: system-a}]
---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: sample}, handler: a, overhead: {podFixed: {cpu: "1"}}, scheduling: {nodeSelector: {a: b}, tolerations: [{key: a}]}}
