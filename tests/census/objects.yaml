# One cycle of the census. NAME stands for a new name, NUMBER for a new number, and POD for a pod's containers.
- {apiVersion: v1, kind: Namespace, metadata: {name: NAME}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.NAME.test}
  spec:
    group: NAME.test
    scope: Namespaced
    names: {plural: widgets, kind: WidgetNUMBER}
    versions:
      - name: v1
        served: true
        storage: true
        schema:
          openAPIV3Schema: {type: object, properties: {NAME: {type: array, x-kubernetes-list-type: set, items: {type: string}}}}
- {apiVersion: NAME.test/v1, kind: WidgetNUMBER, NAME: [a]}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  spec:
    paramKind: {apiVersion: NAME.test/v1, kind: WidgetNUMBER}
    matchConstraints:
      resourceRules: [{apiGroups: [NAME.test], apiVersions: [v1], operations: [UPDATE], resources: [widgets]}]
    validations: [{expression: "params.metadata.name == 'NAME'"}]
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  spec: {policyName: NAME, validationActions: [Audit], paramRef: {name: NAME, parameterNotFoundAction: Allow}}
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  spec: {type: Limited, limited: {limitResponse: {type: Reject}}}
- {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, spec: {priorityLevelConfiguration: {name: NAME}}}
- apiVersion: apiregistration.k8s.io/v1
  kind: APIService
  metadata: {name: v1.other.NAME.test}
  spec: {group: other.NAME.test, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: {namespace: NAME, name: absent}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: NUMBER}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: NAME.test, volumeBindingMode: WaitForFirstConsumer}
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, spec: {}}
- apiVersion: v1
  kind: PersistentVolume
  spec: {storageClassName: NAME, capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: /NAME}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  spec: {storageClassName: NAME, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, spec: {selectors: [{cel: {expression: "device.driver == 'NAME.test'"}}]}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  spec: {driver: NAME.test, allNodes: true, pool: {name: NAME, generation: 1, resourceSliceCount: 1}, devices: [{name: NAME}]}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: NAME}}]}}}
- {apiVersion: v1, kind: ConfigMap, data: {NAME: NAME}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, subjects: [{kind: User, name: NAME}], roleRef: {kind: Role, name: NAME}}
- apiVersion: v1
  kind: Pod
  metadata: {name: on-new-node}
  spec:
    nodeSelector: {NAME: NAME}
    tolerations: [{key: NAME, effect: NoExecute, tolerationSeconds: 9000000}]
    containers: [{name: a, image: NAME, ports: [{containerPort: 80, hostPort: NUMBER}]}]
- apiVersion: v1
  kind: Pod
  metadata: {name: with-claims}
  spec:
    priorityClassName: NAME
    resourceClaims: [{name: a, resourceClaimName: NAME}]
    volumes: [{name: a, persistentVolumeClaim: {claimName: NAME}}, {name: b, configMap: {name: NAME}}]
    containers: [{name: a, image: NAME, volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}]}]
- apiVersion: v1
  kind: Pod
  metadata: {name: pending, ownerReferences: [{apiVersion: absent.test/v1, kind: OwnerNUMBER, name: a, uid: NAME, controller: true}]}
  spec: {nodeSelector: {no-NAME: a}, containers: [{name: a, image: NAME, resources: {limits: {NAME.test/chip: 1}}}]}
- apiVersion: apps/v1
  kind: Deployment
  spec:
    minReadySeconds: 8000000
    progressDeadlineSeconds: 9000000
    selector: {matchLabels: {app: NAME}}
    template: {metadata: {labels: {app: NAME}}, spec: {POD}}
- apiVersion: apps/v1
  kind: StatefulSet
  spec: {minReadySeconds: 8000000, selector: {matchLabels: {set: NAME}}, template: {metadata: {labels: {set: NAME}}, spec: {POD}}}
- apiVersion: apps/v1
  kind: DaemonSet
  spec: {minReadySeconds: 8000000, selector: {matchLabels: {each: NAME}}, template: {metadata: {labels: {each: NAME}}, spec: {POD}}}
- {apiVersion: v1, kind: Service, spec: {type: NodePort, selector: {app: NAME}, ports: [{port: NUMBER}]}}
- apiVersion: batch/v1
  kind: Job
  spec: {activeDeadlineSeconds: 9000000, ttlSecondsAfterFinished: 9000000, template: {spec: {restartPolicy: Never, POD}}}
- apiVersion: batch/v1
  kind: CronJob
  spec: {schedule: 0 0 29 2 *, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, POD}}}}}
- {apiVersion: v1, kind: ResourceQuota, spec: {hard: {count/widgets.NAME.test: 5}}}
- {apiVersion: v1, kind: Node, metadata: {name: NAME, labels: {NAME: NAME}}, spec: {taints: [{key: NAME, effect: NoExecute}]}}
