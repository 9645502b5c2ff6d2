# The planted bug: no rule lets the operator create Secrets.
apiVersion: v1
kind: ServiceAccount
metadata: {name: wiki-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: wiki-operator}
rules:
- {apiGroups: [example.com], resources: [wikis, wikis/status], verbs: [get, list, watch, patch]}
- {apiGroups: [""], resources: [configmaps, services], verbs: [list, create, delete]}
- {apiGroups: [apps], resources: [deployments], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: wiki-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: wiki-operator}
subjects: [{kind: ServiceAccount, name: wiki-operator, namespace: default}]
