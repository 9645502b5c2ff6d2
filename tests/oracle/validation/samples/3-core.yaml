apiVersion: v1
kind: ConfigMap
metadata: {name: sample}
immutable: true
data: {other: a}
binaryData: {b: YQ==}
cases:
  - {data.a: !text [a, 1048577]}
  - via: !each [create, update]
    metadata.ownerReferences: !each [[{}], [{apiVersion: a/b/c, kind: A, name: a, uid: a}], [{apiVersion: v1, kind: Event, name: a, uid: a}], !list [{apiVersion: v1, kind: Pod, name: a, uid: "#", controller: true}, 2]]
  - {metadata.finalizers: [orphan, foregroundDeletion]}
  - {metadata.annotations.a: !text [a, 270000]}
  - {metadata.generateName: A B}
  - {via: !each ["LIST ?resourceVersionMatch=Other&continue=a&sendInitialEvents=true", "LIST ?resourceVersionMatch=Exact&resourceVersion=0"]}
  - {via: !each ["LIST ?watch=true&timeoutSeconds=1&sendInitialEvents=true", "LIST ?watch=true&timeoutSeconds=1&resourceVersionMatch=Exact&continue=a"]}
  - {metadata.generation: -1}
  - {via: update, metadata.deletionTimestamp: "2020-01-01T00:00:00Z", metadata.deletionGracePeriodSeconds: 1}
  - {stored: {metadata.finalizers: [example.com/a], metadata.deletionTimestamp: "2020-01-01T00:00:00Z"}, metadata.finalizers.1: example.com/b}
  - via: update
    metadata.managedFields.0: !each
      - {<<: &entry {manager: a, operation: Update, apiVersion: v1, fieldsType: FieldsV1, fieldsV1: {"f:immutable": {}}}, subresource: !text [a, 300]}
      - {<<: *entry, manager: "a\tb"}
      - {<<: *entry, operation: Other}
      - {<<: *entry, fieldsType: Other}
  - {via: !each ["PATCH ?dryRun=Some", "PATCH ?force=true", "PATCH ?fieldValidation=Other", "PATCH ?fieldManager=%09", !text ["PATCH ?fieldManager=", 1, a, 129]], immutable: true}
  - {via: !each ["DELETE ?propagationPolicy=Other", "DELETE ?propagationPolicy=Orphan&orphanDependents=true&dryRun=All"]}
---
apiVersion: v1
kind: Secret
metadata: {name: sample}
immutable: true
data: {a: YQ==}
cases:
  - {stringData.a: !text [a, 1048577]}
  - type: !each [kubernetes.io/service-account-token, kubernetes.io/dockercfg, kubernetes.io/dockerconfigjson, kubernetes.io/basic-auth, kubernetes.io/ssh-auth, kubernetes.io/tls]
    stringData: !each [null, {.dockercfg: "[]", .dockerconfigjson: x, username: "", ssh-privatekey: "", tls.crt: ""}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: sample}
secrets: [{name: a}]
imagePullSecrets: [{name: a}]
cases:
  - {via: POST /token, spec.expirationSeconds: !each [1, 8589934592]}
  - {via: POST /token, metadata: !each [{name: other}, {namespace: other}]}
  - {via: POST /token, spec.attestations: {a: [b]}}
  - {via: POST /token, spec.boundObjectRef: {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, name: a}, spec.attestations: !each [null, {a: [b]}, {admissionReviewAPIGroups: [a, b]}, {admissionReviewAPIGroups: [""]}, {admissionReviewAPIGroups: [a b]}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: sample}
spec: {finalizers: [example.com/a]}
walk: [create, update, status, finalize]
cases: [{stored: {metadata.deletionTimestamp: "2020-01-01T00:00:00Z"}, status.phase: Active}]
---
apiVersion: v1
kind: Node
metadata: {name: sample}
spec: {podCIDR: 192.0.2.0/24, podCIDRs: [192.0.2.0/24, "2001:db8::/64"], providerID: a, taints: [{key: a, effect: NoSchedule}]}
status: {capacity: {pods: "1"}, allocatable: {pods: "1"}, addresses: [{type: Hostname, address: a}], declaredFeatures: [A, B]}
cases:
  - via: !each [create, update, status]
    metadata.annotations: !each
      - {scheduler.alpha.kubernetes.io/taints: "{"}
      - {scheduler.alpha.kubernetes.io/taints: '[{"key": "a"}]'}
      - {scheduler.alpha.kubernetes.io/preferAvoidPods: "{"}
      - {scheduler.alpha.kubernetes.io/preferAvoidPods: '{"preferAvoidPods": [{}, {"podSignature": {"podController": {"controller": false}}}]}'}
  - {status.declaredFeatures: [A, A]}
  - {via: create, status: !each [{nodeInfo: {swap: {capacity: 0}}}, {capacity: {cpu: -1}}, {declaredFeatures: [a]}]}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sample, namespace: limited}
spec:
  limits:
    - {type: Container, min: {cpu: "1"}, max: {cpu: "1"}, default: {cpu: "1"}, defaultRequest: {cpu: "1"}, maxLimitRequestRatio: {cpu: "1"}}
    - {type: Pod, max: {cpu: "1"}}
    - {type: PersistentVolumeClaim, max: {storage: "1"}}
cases: [{spec.limits.0: {type: Container, default: {example.com/a: 2}, defaultRequest: {example.com/a: 1}}}]
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: sample, namespace: limited}
spec: {hard: {cpu: "1"}, scopes: [Terminating], scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [a]}]}}
cases:
  - {spec.scopes.1: NotTerminating}
  - {spec.hard.storage: 1}
  - {spec.scopeSelector.matchExpressions: [{scopeName: Terminating, operator: Exists}, {scopeName: NotTerminating, operator: Exists}]}
---
{apiVersion: v1, kind: Event, metadata: {name: legacy}, involvedObject: {namespace: oracle}}
---
{apiVersion: v1, kind: Event, metadata: {name: timed}, involvedObject: {namespace: oracle}, eventTime: "2020-01-01T00:00:00.000000Z", action: A, reason: A, reportingComponent: a, reportingInstance: a}
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: sample}
eventTime: "2020-01-01T00:00:00.000000Z"
series: {count: 3, lastObservedTime: "2020-01-01T00:00:00.000000Z"}
action: A
reason: A
type: Normal
reportingController: a
reportingInstance: a
regarding: {namespace: oracle}
cases: [{note: !text [a, 1025]}]
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: sample}, spec: {holderIdentity: a}}
