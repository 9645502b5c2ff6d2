{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: sample}, rules: [{apiGroups: [a], resources: [as], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: sample}, rules: [{nonResourceURLs: [/b], verbs: [get]}], aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: sample}, roleRef: {kind: Role, name: a}, subjects: [{kind: ServiceAccount, name: a}, {kind: User, name: a, apiGroup: rbac.authorization.k8s.io}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: sample}, roleRef: {kind: ClusterRole, name: a}, subjects: [{kind: ServiceAccount, name: a, namespace: a}, {kind: Group, name: a, apiGroup: rbac.authorization.k8s.io}]}
---
apiVersion: authorization.k8s.io/v1
kind: SubjectAccessReview
walk: [create]
spec: {user: a, resourceAttributes: {verb: get, fieldSelector: &selector {requirements: [{key: a, operator: In, values: [a]}]}, labelSelector: *selector}}
cases: [{spec.resourceAttributes.fieldSelector.requirements.0.operator: Exists}]
---
{apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, walk: [create], spec: {nonResourceAttributes: {verb: get, path: /b}}}
---
{apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, metadata: {namespace: oracle}, walk: [create], spec: {user: a, resourceAttributes: {verb: get, namespace: oracle}}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: sample}
spec:
  priorityLevelConfiguration: {name: catch-all}
  distinguisherMethod: {type: ByUser}
  rules:
    - subjects: [{kind: User, user: {name: a}}, {kind: Group, group: {name: a}}, {kind: ServiceAccount, serviceAccount: {name: a, namespace: a}}]
      resourceRules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: ["*"]}]
      nonResourceRules: [{verbs: ["*"], nonResourceURLs: ["*"]}]
status: {conditions: [{type: Dangling, status: "False", reason: Found, message: 'This FlowSchema references the PriorityLevelConfiguration object named "catch-all" and it exists'}]}
cases:
  - {metadata.name: !each [exempt, catch-all]}
  - {spec.matchingPrecedence: 1}
  - {spec.rules.0.subjects.0: {user: {name: a}, group: {name: a}, serviceAccount: {name: a, namespace: a}}, spec.rules.0.subjects.0.kind: !each [User, Group, ServiceAccount]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs.0: !each [/a b, /a//b, /a*, /a/*, /]}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: sample}
spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {queues: 16, handSize: 4}}}}
status: {conditions: [{type: A, status: "True"}]}
cases:
  - {metadata.name: !each [exempt, catch-all]}
  - {via: !each [create, update], metadata.annotations: {flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares: ""}}
  - {spec.type: Exempt}
  - {spec.limited.limitResponse.type: Reject}
  - {spec.limited.limitResponse.queuing.queues: 10000001}
  - {metadata.name: exempt, spec: {type: Exempt, exempt: {nominalConcurrencyShares: -1, lendablePercent: 101}}}
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: sample}
spec: {signerName: example.com/a, usages: [client auth], request: !generate [request, {pem: true}]}
status: {conditions: [&approved {type: Approved, status: "True"}]}
cases:
  - {spec.signerName: !each [kubernetes.io/legacy-unknown, a/b, A.b/c, a.b/C, !text [a., 130, a/b], !text [a.b/, 1, a., 300, a]]}
  - {via: !each [approval, status], status.conditions: !each [null, [*approved, *approved], [*approved, {type: Denied, status: "True"}], [{type: Approved, status: "False"}], [*approved, {type: A, status: B}], [*approved, {}]]}
  - {status.certificate: !each [&issued !generate [certificate, {encoded: true}], !generate [certificate, {encoded: true, label: OTHER}], !base64 "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"]}
  - {via: approval, stored: {status: null}, status.conditions: [{type: Denied, status: "True"}, *approved]}
  - {stored: {status: null}, status.conditions: [*approved]}
  - {via: approval, status.certificate: *issued}
  - {stored: {status.certificate: *issued}, status.certificate: null}
---
apiVersion: certificates.k8s.io/v1
kind: ClusterTrustBundle
metadata: {name: "example.com:a:b"}
spec: {signerName: example.com/a, trustBundle: !generate [certificate, {}]}
cases:
  - {via: !each [create, update], metadata.generateName: !each [a, "example.com:a:c-"]}
  - spec.trustBundle: !each
      - !generate [certificate, {ca: false}]
      - !generate [certificate, {label: OTHER}]
      - !generate [certificate, {copies: 2}]
      - !text [a, 1048577]
      - "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"
      - "-----BEGIN CERTIFICATE-----\nA: b\n\nYQ==\n-----END CERTIFICATE-----\n"
---
apiVersion: certificates.k8s.io/v1
kind: PodCertificateRequest
metadata: {name: sample}
spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, stubPKCS10Request: !generate [request, {}]}
cases:
  - {spec.signerName: kubernetes.io/a, spec.maxExpirationSeconds: 90000}
  - {spec.stubPKCS10Request: !each [!text [YWFh, 4000], !generate [request, {key: p224}], !generate [request, {key: rsa2048}], !generate [request, {key: ed448}], !generate [request, {damaged: true}]]}
  - status: &issued
      conditions: [&condition {type: Issued, status: "True", reason: A, message: a, lastTransitionTime: "2020-01-01T00:00:00Z"}]
      certificateChain: !generate [certificate, {}]
      notBefore: !generate [time, {minutes: 0}]
      beginRefreshAt: !generate [time, {minutes: 20}]
      notAfter: !generate [time, {minutes: 60}]
  - {status: *issued, stored: !each [{spec.stubPKCS10Request: !generate [request, {key: p256}]}, {spec.stubPKCS10Request: !generate [request, {key: rsa3072}]}, {status.conditions: [&denied {<<: *condition, type: Denied}]}]}
  - {status: *issued, status.conditions: !each [[*denied], [*condition, *denied], [{<<: *condition, status: "False"}]]}
  - {status: *issued, status.notBefore: &times !each [null, !generate [time, {minutes: 1}], !generate [time, {minutes: 59}]]}
  - {status: *issued, status.notAfter: *times}
  - {status: *issued, status.beginRefreshAt: *times}
  - {status: *issued, status.certificateChain: !generate [certificate, {start: -10}], status.notBefore: !generate [time, {minutes: -10}]}
  - {status: *issued, status.certificateChain: !generate [certificate, {end: 59}], status.notAfter: !generate [time, {minutes: 59}]}
  - {status: *issued, status.certificateChain: !generate [certificate, {end: 1441}], status.notAfter: !generate [time, {minutes: 1441}]}
  - status: *issued
    status.certificateChain: !each
      - a
      - !text [a, 110000]
      - &broken "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"
      - &other "-----BEGIN OTHER-----\nYQ==\n-----END OTHER-----\n"
      - !generate [certificate, {suffix: *broken}]
      - !generate [certificate, {suffix: *other}]
      - !generate [certificate, {key: p256}]
      - !generate [certificate, {host: ""}]
      - !generate [certificate, {host: a..b}]
      - !generate [certificate, {host: .a}]
      - !generate [certificate, {email: a}]
