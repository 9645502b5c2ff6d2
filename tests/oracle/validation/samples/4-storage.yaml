apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: sample}
spec:
  accessModes: [ReadWriteOnce, ReadOnlyMany]
  resources: {requests: {storage: "5"}}
  selector: {matchLabels: {a: b}}
  storageClassName: a
  volumeName: a
  volumeMode: Block
  volumeAttributesClassName: a
  dataSource: &source {apiGroup: example.com, kind: A, name: a}
  dataSourceRef: *source
status: {phase: Bound, capacity: {storage: "5"}, allocatedResources: {storage: "5"}, allocatedResourceStatuses: {storage: NodeResizePending}, currentVolumeAttributesClassName: a}
cases:
  - {via: update, spec.volumeAttributesClassName: ""}
  - {via: update, metadata.annotations: {volume.beta.kubernetes.io/storage-class: b}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: csi}
spec:
  capacity: {storage: "1"}
  accessModes: [ReadWriteOnce, ReadOnlyMany]
  volumeAttributesClassName: a
  csi: {driver: a, volumeHandle: a}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: hostpath}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], hostPath: {path: /a}}, cases: [{spec.hostPath.path: /, spec.persistentVolumeReclaimPolicy: Recycle},
 {via: !each [create, update], metadata.annotations: {volume.beta.kubernetes.io/mount-options: a}}]}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: local}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], local: {path: /a}, nodeAffinity: {required: {nodeSelectorTerms: [{}]}}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: nfs}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], nfs: {server: a, path: /a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: iscsi}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], iscsi: {targetPortal: a, iqn: "iqn.2020-01.a:b", initiatorName: "iqn.2020-01.a:b", chapAuthSession: true, secretRef: {name: a, namespace: a}}},
 cases: [{at: !each [spec.iscsi.iqn, spec.iscsi.initiatorName], "": !each [iqn, eui, naa]}]}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: azuredisk}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], azureDisk: {diskName: a, diskURI: "https://a.invalid"}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: flexvolume}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], flexVolume: {driver: a}}, cases: [{spec.flexVolume.options: {k8s.io/a: b}}]}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: gcepersistentdisk}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], gcePersistentDisk: {pdName: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: awselasticblockstore}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], awsElasticBlockStore: {volumeID: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: glusterfs}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], glusterfs: {endpoints: a, path: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: flocker}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], flocker: {datasetName: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: rbd}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], rbd: {monitors: [a], image: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: cinder}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], cinder: {volumeID: a, secretRef: {name: a, namespace: a}}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: cephfs}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], cephfs: {monitors: [a]}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: quobyte}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], quobyte: {registry: "a:1", volume: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: fc}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], fc: {targetWWNs: [a], lun: 1}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: azurefile}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], azureFile: {secretName: a, shareName: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: vspherevolume}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], vsphereVolume: {volumePath: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: photonpersistentdisk}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], photonPersistentDisk: {pdID: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: portworxvolume}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], portworxVolume: {volumeID: a}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: storageos}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], storageos: {volumeName: a, secretRef: {name: a, namespace: a}}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: scaleio}, walk: [create], spec: {capacity: {storage: "1"}, accessModes: [ReadWriteOnce], scaleIO: {gateway: a, system: a, volumeName: a}}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: sample}
provisioner: a
parameters: {a: b}
allowedTopologies: [{matchLabelExpressions: [{key: a, values: [a]}]}]
cases: [{parameters: !each [{"": a}, !map ["a#", a, 513], {a: !text [a, 270000]}]}]
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: sample}
driverName: a
parameters: {a: b}
cases: [{parameters: !each [{"": a}, !map ["a#", a, 513], {a: !text [a, 270000]}]}]
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: named}
spec: {attacher: a, nodeName: a, source: {persistentVolumeName: a}}
cases:
  - {status.attachmentMetadata.a: !text [a, 270000]}
  - {status.attachError.message: !text [a, 270000]}
  - {status.detachError.message: !text [a, 1025]}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: inline}
spec: {attacher: a, nodeName: a, source: {inlineVolumeSpec: {accessModes: [ReadWriteOnce], csi: {driver: a, volumeHandle: a}, volumeMode: Filesystem, persistentVolumeReclaimPolicy: Retain}}}
cases: [{at: spec.source.inlineVolumeSpec, claimRef: {}, capacity.storage: 1, nodeAffinity: {}, storageClassName: a}]
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: sample}, spec: {tokenRequests: [{audience: a}], serviceAccountTokenInSecrets: true, volumeLifecycleModes: [Persistent]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: sample}, walk: [create, update], spec: {drivers: [{name: a, nodeID: a, topologyKeys: [a], allocatable: {count: 1}}]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: sample}, storageClassName: a, nodeTopology: {matchLabels: {a: b}}}
---
apiVersion: storagemigration.k8s.io/v1
kind: StorageVersionMigration
metadata: {name: sample}
spec: {resource: {group: example.com, resource: as}}
status: {resourceVersion: "1", conditions: [&running {type: Running, status: "True", reason: A, message: a, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
cases:
  - {status.conditions: !each [[*running, &succeeded {<<: *running, type: Succeeded}], [*running, &failed {<<: *running, type: Failed}], [*succeeded, *failed]]}
  - {stored: !each [{status.conditions: [*succeeded]}, {status.conditions: [*failed]}], status.conditions.0.status: "False"}
  - {stored: {status: null}, status.resourceVersion: !each [a, "-1", "01"]}
