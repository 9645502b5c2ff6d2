apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: sample}
webhooks:
  - name: a.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {name: a, namespace: a, path: /b}}
    rules: [{apiGroups: [never], apiVersions: ["*"], operations: ["*"], resources: [as]}]
    matchConditions: [{name: a, expression: "true"}]
    namespaceSelector: {matchLabels: {a: b}}
    objectSelector: {matchLabels: {a: b}}
cases:
  - {webhooks.0.rules.0.resources: !each [["*/*", a], ["*", a], [a/*, a/b], ["*/b", a/b]]}
  - {webhooks.0.admissionReviewVersions: [v1, V2]}
  - {webhooks.0.rules.0.apiGroups: ["*", a]}
  - {webhooks.0.matchConditions: !list [{name: "a#", expression: "true"}, 65]}
  - {webhooks.0.matchConditions.0.expression: "1"}
  - {webhooks.0.clientConfig.service.path: !each [/a//b, /A]}
  - {webhooks.0.name: !text [a, 64, .b.c]}
  - {metadata.name: a.static.k8s.io}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: sample}
webhooks:
  - name: a.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {url: "https://127.0.0.1:1"}
    rules: [{apiGroups: [never], apiVersions: [v1], operations: [CREATE], resources: [as]}]
    matchConditions: [{name: a, expression: "true"}]
    namespaceSelector: {matchLabels: {a: b}}
    objectSelector: {matchLabels: {a: b}}
cases:
  - {webhooks.0.clientConfig.url: !each ["https://a@127.0.0.1", "https://127.0.0.1?a", "https://127.0.0.1#a", "https://127.0.0.1:a"]}
  - {metadata.name: a.static.k8s.io}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: sample}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints: {resourceRules: &rules [{apiGroups: [never], apiVersions: [v1], operations: [CREATE], resources: [as], resourceNames: [a]}], excludeResourceRules: *rules, objectSelector: {matchLabels: {a: b}}}
  variables: [{name: a, expression: "1"}]
  matchConditions: [{name: a, expression: "true"}]
  validations: [{expression: "true", message: a, messageExpression: "'a'"}]
  auditAnnotations: [{key: a, valueExpression: "'a'"}]
status: {typeChecking: {expressionWarnings: [{fieldRef: spec, warning: a}]}}
cases:
  - {spec.paramKind.apiVersion: !each [a/b/c, a/, A/v1]}
  - {spec.validations.0.message: !each [" ", "a\nb"]}
  - {spec.validations.0.messageExpression: !each [" ", "1"]}
  - {spec.validations.0: {expression: "true ||\nfalse"}}
  - {spec.auditAnnotations: !list [{key: "a#", valueExpression: "'a'"}, 21]}
  - {spec.auditAnnotations.0.valueExpression: !text ["'", 1, a, 5200, "'"]}
  - {status.typeChecking.expressionWarnings.0.fieldRef: "spec.validations[0].expression"}
  - {spec.validations.0.reason: !each [Unauthorized, Forbidden, Invalid, RequestEntityTooLarge]}
  - {spec.variables.0.name: in}
  - {status.typeChecking.expressionWarnings.0.fieldRef: !each [" ", "a["]}
  - {metadata.name: a.static.k8s.io}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: sample}
spec: {policyName: a, validationActions: [Deny, Audit], paramRef: {name: a, parameterNotFoundAction: Deny}, matchResources: {resourceRules: [{apiGroups: [never], apiVersions: [v1], operations: [CREATE], resources: [as]}]}}
cases: [{metadata.name: a.static.k8s.io}, {spec.policyName: a.static.k8s.io}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: sample}
spec:
  reinvocationPolicy: Never
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints: {resourceRules: [{apiGroups: [never], apiVersions: [v1], operations: [CREATE], resources: [as]}]}
  variables: [{name: a, expression: "1"}]
  matchConditions: [{name: a, expression: "true"}]
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}, {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/a'}]"}}]
cases: [{metadata.name: a.static.k8s.io}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: sample}
spec: {policyName: a, paramRef: {selector: {matchLabels: {a: b}}, parameterNotFoundAction: Deny}, matchResources: {resourceRules: [{apiGroups: [never], apiVersions: [v1], operations: [CREATE], resources: [as]}]}}
cases: [{metadata.name: a.static.k8s.io}]
