# Fields by kind. They replace the fields of the kind's first manifest in ../manifests.yaml or ../generated/objects.yaml.
# $NAME is the name of the sample and $NAMESPACE is its namespace. Each object that can belong to a node belongs to its namesake.
APIService: {spec: {group: $NAME.example.org, version: v1, groupPriorityMinimum: 100, versionPriority: 10}}
Binding: {target: {kind: Node, name: sample}}
CertificateSigningRequest: {spec: {request: $PEM_REQUEST, signerName: example.com/signer, usages: [client auth]}}
ClusterRole: {rules: []}
ClusterRoleBinding: {roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sample}}
ClusterTrustBundle: {spec: {trustBundle: $AUTHORITY}}
CSIDriver: {spec: {}}
CustomResourceDefinition:
  spec:
    group: $NAME.example.net
    scope: Cluster
    names: {plural: things, kind: Thing}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
Globe: {spec: {replicas: 1}}
LocalSubjectAccessReview: {spec: {user: jane, resourceAttributes: {namespace: $NAMESPACE, verb: get, resource: pods}}}
Node: {spec: {}}
PersistentVolumeClaim: {spec: {accessModes: [ReadWriteOnce], volumeName: $NAME, resources: {requests: {storage: 1Gi}}}}
PersistentVolume:
  spec:
    capacity: {storage: 1Gi}
    accessModes: [ReadWriteOnce]
    hostPath: {path: /data}
    claimRef: {namespace: sample, name: $NAME}
Pod: {spec: {nodeName: $NAME, automountServiceAccountToken: false, containers: [{name: c, image: busybox}]}}
PodCertificateRequest:
  spec:
    signerName: example.com/signer
    podName: $NAME
    podUID: "1"
    serviceAccountName: default
    serviceAccountUID: "2"
    nodeName: $NAME
    nodeUID: "3"
    stubPKCS10Request: $DER_REQUEST
PriorityLevelConfiguration: {spec: {type: Limited, limited: {nominalConcurrencyShares: 5, limitResponse: {type: Reject}}}}
ResourceSlice: {spec: {driver: gpu.example.com, nodeName: $NAME, pool: {name: p, generation: 1, resourceSliceCount: 1}}}
Role: {rules: []}
SelfSubjectAccessReview: {spec: {resourceAttributes: {verb: get, resource: pods}}}
SelfSubjectRulesReview: {spec: {namespace: sample}}
SubjectAccessReview: {spec: {user: jane, resourceAttributes: {verb: get, resource: pods}}}
TokenReview: {spec: {token: unknown}}
VolumeAttachment: {spec: {attacher: example.com, nodeName: $NAME, source: {persistentVolumeName: $NAME}}}
Widget: {spec: {replicas: 1}}
