claims:
  controller: volume-binder
  key: default/c
  given: {pvc c: {}, pv: {status.phase: Available}}
  cases:
    a refused reservation is tried again at once:
      pv v: {}
      then: [{expect: [patch pvc c]}]
      refused: {patch pv v Conflict: [retry]}
    a bound claim reserves its volume again:
      pvc c: &bound {spec.volumeName: v, annotations: {pv.kubernetes.io/bind-completed: "yes"}}
      pv v: {}
      stored: {pv v: {spec.claimRef.uid: pvc-c, annotations: {pv.kubernetes.io/bound-by-controller: "yes"}}}
    an uncached volume does not make a claim lost:
      pvc c: *bound
      uncached: {pv v: {}}
      expect: [retry]
      refused: {get * InternalError: [retry]}
    a lost claim is reported once: {pvc c: *bound, expect: [patch pvc c/status, ClaimLost], then: [{expect: []}]}
    the attributes class is copied only at binding:
      pvc c: *bound
      pv v:
        spec: {volumeAttributesClassName: fast, hostPath: null, csi: {driver: example.com, volumeHandle: h}}
        spec.claimRef: &ref {namespace: default, name: c, uid: pvc-c}
      stored: {pvc c: {status.currentVolumeAttributesClassName: fast}}
      then: [{pv v: {spec.volumeAttributesClassName: slow}, expect: []}]
    a pending expansion survives a new claim:
      pvc c: *bound
      pv v: {spec.claimRef: *ref, annotations: {volume.alpha.kubernetes.io/pre-resize-capacity: 5Mi}}
      stored: {pvc c: {status.capacity.storage: 5Mi}}
    an invalid earlier capacity is ignored:
      pvc c: *bound
      pv v: {spec.claimRef: *ref, annotations: {volume.alpha.kubernetes.io/pre-resize-capacity: small}}
      stored: {pvc c: {status.phase: Bound}}
    the volume of another claim is not taken:
      pvc c: &naming {spec.volumeName: v}
      pv v: {spec.claimRef: {namespace: default, name: other}}
      expect: [FailedBinding]
    a terminating volume is not taken: {pvc c: *naming, pv v: {deleting: true}, expect: [VolumeMismatch]}
    a class without a provisioner is reported:
      pvc c: {spec.storageClassName: s}
      storageclass s: {provisioner: kubernetes.io/no-provisioner}
      expect: [ProvisioningFailed]
    a finished pod is no first consumer:
      pvc c: {spec.storageClassName: s}
      storageclass s: {volumeBindingMode: WaitForFirstConsumer}
      pod a:
        spec: {nodeName: null, volumes: &volumes [{name: d, persistentVolumeClaim: {claimName: c}}]}
        status.phase: Failed
      expect: [WaitForFirstConsumer]
    a missing volume is reported: {pvc c: *naming, message: volume "v" not found}
    a missing class is reported: {pvc c: {spec.storageClassName: s}, message: '*"s" not found'}
    a provisioner is asked once:
      pvc c: {spec.storageClassName: s}
      storageclass s: {}
      expect: [patch pvc c]
      then: [{expect: [ExternalProvisioning]}]
    only an available and unreserved volume is free:
      pv released: {status.phase: Released}
      pv reserved: {spec.claimRef: {namespace: default, name: other}}
      expect: [FailedBinding]
    a named volume is reserved first: {pvc c: *naming, pv v: {}, expect: [patch pv v]}

volumes:
  controller: volume-binder
  key: v
  given:
    pv v:
      spec.claimRef: *ref
      status.phase: Bound
      annotations: &local {pv.kubernetes.io/provisioned-by: podium.io/local}
  cases:
    an uncached claim keeps its volume: {uncached: {pvc c: {}}, expect: [retry]}
    a namesake does not keep the volume: {pvc c: {uid: new}, stored: &released {pv v: {status.phase: Released}}}
    a reference without a namespace names no claim: {pv v: {spec.claimRef.namespace: null}, stored: *released}
    a provisioned volume is released if its claim took another:
      pv v: {spec.persistentVolumeReclaimPolicy: Delete}
      pvc c: &elsewhere {spec.volumeName: other}
      stored: *released
    a retained volume is only freed: {pvc c: *elsewhere, stored: &freed {pv v: {spec.claimRef: {name: c, uid: null}}}}
    an administrator's volume is only freed:
      pv v: {spec.persistentVolumeReclaimPolicy: Delete, annotations: null}
      pvc c: *elsewhere
      stored: *freed
    a volume waits for the claim that it is reserved for: {pvc c: {}, expect: []}
    a static CSI volume is left to its provisioner, unless it has failed before:
      pv v:
        spec: {persistentVolumeReclaimPolicy: Delete, hostPath: null, csi: {driver: example.com, volumeHandle: h}}
        annotations: null
      stored: *released
      then: [{pv v: {status.phase: Failed}, expect: []}]
    a failed volume stays failed: {pv v: {status.phase: Failed}, expect: []}

provisioning:
  controller: volume-provisioner
  key: default/c
  given:
    node n1: {}
    storageclass s: {}
    pvc c: {spec.storageClassName: s, annotations: {volume.kubernetes.io/storage-provisioner: podium.io/local}}
  cases:
    the directory comes before the volume:
      expect: [create directory on n1, create pv pvc-pvc-c, ProvisioningSucceeded]
      refused: {create * Forbidden: [ProvisioningFailed, retry], create * AlreadyExists: [ProvisioningSucceeded]}
    a selector is refused: {pvc c: {spec.selector.matchLabels.a: b}, expect: [ProvisioningFailed]}
    a block device is refused: {pvc c: {spec.volumeMode: Block}, expect: [ProvisioningFailed]}
    a terminating claim gets no volume: {pvc c: {deleting: true}, expect: []}
    a claim that names a volume gets no other: {pvc c: *naming, expect: []}
    a volume grows with its claim:
      pvc c: &growing {spec.volumeName: v, status: {phase: Bound, capacity: {storage: 1Mi}}}
      pv v: {annotations: *local, spec.capacity.storage: 1Mi}
      expect: [patch pv v, VolumeResizeSuccessful]
      refused: {patch * Conflict: [retry]}
    a volume never shrinks: {pvc c: *growing, pv v: {annotations: *local, spec.capacity.storage: 2Gi}, expect: []}
    another provisioner's claim is left alone:
      pvc c: {annotations: {volume.kubernetes.io/storage-provisioner: example.com/x}}
      expect: []
    local-path is served only on request:
      pvc c: {annotations: {volume.kubernetes.io/storage-provisioner: rancher.io/local-path}}
      expect: []
    a claim waits for its class: {storageclass s: null, expect: []}

reclaiming:
  controller: volume-provisioner
  given:
    node n1: {}
    pv v: {annotations: *local, spec: {claimRef: *ref, persistentVolumeReclaimPolicy: Delete}, status.phase: Released}
    pv:
      spec.nodeAffinity.required.nodeSelectorTerms:
        - {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [gone, n1]}]}
    pod: {spec.volumes: *volumes, owner: rs web, status.phase: Pending}
  cases:
    the directory is removed before the volume: {expect: &removed [remove directory on n1, delete pv v]}
    a retained volume stays: {pv v: {spec.persistentVolumeReclaimPolicy: Retain}, expect: []}
    a terminating volume is left alone: {pv v: {deleting: true}, expect: []}
    the volume of another provisioner is left alone: {pv v: {annotations: null, spec.nodeAffinity: null}, expect: []}
    a volume without a host path is left alone: {pv v: {spec: {hostPath: null, local: {path: /v}}}, expect: []}
    a legacy volume stays until every machine has removed it:
      pv v: {spec.nodeAffinity: null, spec.hostPath.type: DirectoryOrCreate}
      pvc c: {uid: new}
      node n1: {labels.error: broken}
      expect: [remove directory on n1, VolumeFailedDelete, requeue 5]
      then: [{wait: 6, node n1: {labels: null}, expect: *removed}]
    a failed placement is reported without a claim:
      pv v: &unplaced {spec.nodeAffinity: null, status.phase: Bound}
      node n1: {labels.error: broken}
      expect: [create directory on n1, VolumeFailedPlacement, requeue 5]
    only pending and controlled pods on other machines are deleted after placement:
      pv v: *unplaced
      pod a: {}
      pod misplaced: {spec.nodeName: n2}
      pod running: {spec.nodeName: n2, status.phase: Running}
      pod unmanaged: {spec.nodeName: n2, owner: null}
      pod unscheduled: {spec.nodeName: null}
      then: [{expect: [delete pod misplaced]}]
      refused: {delete * InternalError: [retry]}
    a volume is not placed before a pod chooses among machines:
      pv v: *unplaced
      node n2: {}
      expect: [inspect directory on n1]
    a failed placement is also reported on the claim:
      pv v: *unplaced
      pvc c: {}
      node n1: {labels.error: broken}
      expect: [create directory on n1, VolumeFailedPlacement, VolumeFailedPlacement, requeue 5]

attachments:
  controller: volume-attachment
  key: v
  given: &attachable
    node n1: {}
    pv v: {spec: {claimRef: *ref, hostPath: null, csi: {driver: example.com, volumeHandle: h}}}
    pvc c: *naming
    pod: {spec.volumes: *volumes}
    volumeattachment:
      spec: {attacher: example.com, nodeName: n1, source: {persistentVolumeName: v}}
      status.attached: true
  cases:
    a volume is attached when its pod gets a node:
      pod a: {spec.nodeName: null}
      expect: []
      then: [{pod a: {spec.nodeName: n1}, expect: [create volumeattachment csi-*]}]
      refused: {create * InternalError: [retry], create * AlreadyExists: []}
    a missing claim attaches nothing: {pod a: {}, pvc c: null, expect: []}
    a claim of another volume attaches nothing: {pod a: {}, pvc c: *elsewhere, expect: []}
    a running pod gets no Event: {pod a: {}, volumeattachment csi-a: {}, expect: []}
    a terminating attachment is no success:
      pod a: {status.phase: Pending}
      volumeattachment csi-a: {deleting: true}
      expect: []
    a terminating attachment is not deleted again:
      volumeattachment csi-a: {deleting: true}
      expect: []
      then: [{pv v: null, expect: []}]
    a ready node keeps a mounted volume until the node is removed:
      node n1: &mounted {status.volumesInUse: [kubernetes.io/csi/example.com^h]}
      volumeattachment csi-a: {}
      expect: [requeue 360]
      then: [{wait: 361, expect: []}, {node n1: null, expect: [delete volumeattachment csi-a]}]
    a failed detach is retried while another node unmounts:
      node n1: *mounted
      volumeattachment csi-a: {}
      volumeattachment csi-b: {spec.nodeName: n2}
      expect: [delete volumeattachment csi-b, requeue 360]
      refused: {delete * InternalError: [retry]}
    each pending pod is told once where the volume is:
      pod a: {status.phase: Pending}
      pod b: {status.phase: Pending, spec.nodeName: n2}
      volumeattachment csi-a: {}
      expect: [SuccessfulAttachVolume, FailedAttachVolume]
      message: "* used by pod(s) a"
      then: [{pv v: {labels.a: b}, expect: []}]
    the first pod does not wait for a detach: {pod a: {status.phase: Pending}, expect: [create volumeattachment csi-*]}

attached-volumes:
  controller: volume-attachment
  key: node/*
  given: {<<: *attachable, volumeattachment csi-a: {}}
  cases:
    a node lists an attached volume:
      expect: [patch node n1/status]
      then: [{expect: []}, {node n1: {labels.a: b}, woken: []}]
    a detaching volume is not listed: {volumeattachment csi-a: {deleting: true}, expect: []}
    an attaching volume is not listed: {volumeattachment csi-a: {status.attached: false}, expect: []}
    a missing volume is not listed: {pv v: null, expect: []}
    a volume without a driver is not listed: {pv v: {spec: {csi: null, hostPath: {path: /v}}}, expect: []}

ephemeral:
  controller: ephemeral-volume
  given:
    pod a: &ephemeral
      spec.volumes:
        - {name: other, emptyDir: {}}
        - name: d
          ephemeral:
            volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  cases:
    a missing claim is created: {expect: [create pvc a-d], refused: {create * Forbidden: [FailedBinding, retry]}}
    a deleted claim is created again:
      pvc a-d: {owner: pod a}
      expect: []
      then: [{pvc a-d: null, expect: [create pvc a-d]}]
    a terminating pod gets no claim: {pod a: {deleting: true}, expect: []}
    a user's claim is not used: {pvc a-d: {}, expect: [FailedBinding, retry]}
    the claim of an earlier pod is not used: {pvc a-d: {owner: pod a old}, expect: [FailedBinding, retry]}
    the removal of a pod wakes nothing: {pod b: *ephemeral, then: [{pod a: null, woken: []}]}

protection:
  controller: claim-protection
  given:
    pvc: {deleting: true, finalizers: [kubernetes.io/pvc-protection, example.com/hold]}
    pod: {spec.volumes: *volumes}
  cases:
    an unused claim keeps only other finalizers:
      pvc c: {}
      stored: {pvc c: {finalizers: [example.com/hold]}}
      then: [{expect: []}]
    an uncached pod protects its claim: {pvc c: {}, uncached: {pod a: {}}, expect: [retry], then: [{expect: []}]}
    an ephemeral volume does not hold a user's claim: {pvc a-d: {}, pod a: *ephemeral, expect: [patch pvc a-d]}
    an ephemeral volume does not use another pod's claim:
      pvc a-d:
        owner: pod a old
        metadata: {deletionTimestamp: null, deletionGracePeriodSeconds: null}
        status.phase: Bound
      pod a: *ephemeral
      stored: {pvc a-d: {status.conditions.Unused.status: "True"}}
      then: [{expect: []}]
    a pod holds its ephemeral claim until it has stopped:
      pvc a-d: {owner: pod a}
      pod a: {<<: *ephemeral, deleting: true}
      expect: []
      then: [{pod a: {metadata.deletionGracePeriodSeconds: 0}, expect: [patch pvc a-d]}]

volume-protection:
  controller: volume-protection
  cases:
    the finalizer is restored: {pv v: {}, stored: {pv v: {finalizers: [kubernetes.io/pv-protection]}}}

attributes-protection:
  controller: attributes-protection
  cases:
    the finalizer is restored:
      volumeattributesclass a: {driverName: example.com, parameters.a: b}
      stored: {volumeattributesclass a: {finalizers: [kubernetes.io/vac-protection]}}
