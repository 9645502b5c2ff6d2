apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: hosteddatabases.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: hosteddatabases, kind: HostedDatabase}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [gigabytes]
            properties:
              gigabytes: {type: integer, minimum: 1}
          status:
            type: object
            properties:
              conditions:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [type]
                items:
                  type: object
                  required: [type]
                  properties:
                    type: {type: string}
                    status: {type: string}
                    reason: {type: string}
                    message: {type: string}
                    lastTransitionTime: {type: string, format: date-time}
                    observedGeneration: {type: integer}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: hosted, namespace: default}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: hosted, namespace: default}
rules:
- {apiGroups: [example.com], resources: [hosteddatabases], verbs: [list, watch, patch]}  # patch: for the finalizer
- {apiGroups: [example.com], resources: [hosteddatabases/status], verbs: [patch]}
- {apiGroups: [""], resources: [secrets], verbs: [list, watch, create, patch]}
- {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: hosted, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hosted}
subjects: [{kind: ServiceAccount, name: hosted, namespace: default}]
