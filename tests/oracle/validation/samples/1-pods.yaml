apiVersion: v1
kind: Pod
metadata: {name: plain}
spec: {automountServiceAccountToken: false, containers: [{name: c, image: a}]}
cases:
  - metadata.annotations: !each
      - {kubernetes.io/config.mirror: a}
      - {controller.kubernetes.io/pod-deletion-cost: "+1"}
      - {scheduler.alpha.kubernetes.io/tolerations: "{"}
      - {scheduler.alpha.kubernetes.io/tolerations: '[{"key": "a", "operator": "No"}]'}
      - {scheduler.alpha.kubernetes.io/tolerations: '[{"key": "a"}]'}
      - {seccomp.security.alpha.kubernetes.io/pod: other}
      - {container.apparmor.security.beta.kubernetes.io/none: other}
    via: !each [create, update]
  - metadata.annotations: !each
      - {seccomp.security.alpha.kubernetes.io/pod: localhost/b, container.apparmor.security.beta.kubernetes.io/c: localhost/b}
      - {container.seccomp.security.alpha.kubernetes.io/c: unconfined, container.apparmor.security.beta.kubernetes.io/c: unconfined}
    spec.securityContext.seccompProfile.type: RuntimeDefault
    spec.containers.0.securityContext: !each
      - {seccompProfile: {type: Unconfined}, appArmorProfile: {type: Unconfined}}
      - {seccompProfile: {type: RuntimeDefault}, appArmorProfile: {type: RuntimeDefault}}
      - {seccompProfile: &local {type: Localhost, localhostProfile: a}, appArmorProfile: *local}
  - {metadata.annotations: {seccomp.security.alpha.kubernetes.io/pod: localhost/b}, spec.securityContext.seccompProfile: !each [*local, {type: Unconfined}]}
  - stored: &mirror {spec.nodeName: n, metadata.annotations: {kubernetes.io/config.mirror: a, container.apparmor.security.beta.kubernetes.io/c: unconfined}}
    metadata.annotations: null
  - {stored: *mirror, via: resize}
  - {stored: *mirror, via: ephemeralcontainers, spec.ephemeralContainers: [&debug {name: e, image: a}]}
  - {<<: *mirror, spec.resourceClaims: [{name: a, resourceClaimName: a}]}
  - {via: update, spec.serviceAccountName: null, spec.serviceAccount: null, spec.volumes: [{name: a, projected: {sources: [{serviceAccountToken: {path: a}}]}}]}
  - {stored: {spec.nodeName: n}, status.nominatedNodeName: m}
  - {spec.containers.0.image: " a", via: !each [create, update]}
  - {spec.containers.0.image: "", via: update}
  - {spec.securityContext.appArmorProfile: !each [{type: Localhost, localhostProfile: " a"}, {type: Localhost, localhostProfile: !text [a, 4096]}]}
  - {at: spec, hostPID: true, hostIPC: true, hostNetwork: true, hostUsers: false, shareProcessNamespace: true}
  - {at: spec, hostIPC: true, hostNetwork: true, securityContext.sysctls: [{name: kernel.sem}, {name: net.a}]}
  - {at: spec, hostnameOverride: a, setHostnameAsFQDN: true, hostNetwork: true}
  - {at: spec, hostNetwork: true, containers.0.ports: [{containerPort: 1, hostPort: 2}]}
  - {at: spec, initContainers: [{name: i, image: a, ports: !list [{containerPort: 1, hostPort: 2}, 2]}]}
  - {at: spec, initContainers: [{name: i, image: a, restartPolicyRules: [{action: Restart}]}]}
  - {at: spec, restartPolicy: Never, containers.0.resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}
  - {at: spec, nodeName: n, schedulingGates: [{name: a}]}
  - {at: spec, dnsPolicy: None, dnsConfig: !each [{}, {nameservers: !list ["192.0.2.#", 4]}]}
  - {spec.dnsConfig.searches: !each [!list [!text [a, 63], 33], [_a.b_c.], [a_], [__a], [.]]}
  - {spec.hostAliases.0.ip: !each [192.0.2.01, "::ffff:192.0.2.1", "2001:DB8::1"]}
  - {at: spec.containers.0, restartPolicy: Never, restartPolicyRules: !each [!list [{action: Restart, exitCodes: {operator: In}}, 21], [{action: Restart, exitCodes: {operator: In, values: !list [1, 256]}}]]}
  - {spec.containers.0.securityContext: {allowPrivilegeEscalation: false, privileged: true, capabilities: {add: [CAP_SYS_ADMIN]}}}
  - {spec.containers.0.lifecycle.preStop: {exec: {command: [a]}, httpGet: {port: 1}, tcpSocket: {port: 1}, sleep: {seconds: 1}}}
  - {spec.containers.0.readinessProbe: {exec: {command: [a]}, grpc: {port: 1}, terminationGracePeriodSeconds: 1}}
  - {at: spec.containers.0.env.0, name: a, valueFrom.resourceFieldRef.divisor: 3, valueFrom.resourceFieldRef.resource: !each [limits.memory, limits.ephemeral-storage, limits.hugepages-2Mi]}
  - {at: spec.containers.0.env.0, name: a, valueFrom.fieldRef.fieldPath: !each ["metadata.labels['a b']", "metadata.name['a']", status.phase]}
  - {at: spec.containers.0, env: [{name: a=b}], envFrom: [{prefix: a=b, secretRef: {name: a}, configMapRef: {name: a}}]}
  - spec.containers.0.resources: !each
      - {limits: {hugepages-2Mi: 2Mi}}
      - {limits: {cpu: 1, hugepages-2Mi: 3Mi}}
      - {limits: {cpu: 1, hugepages-x: 2Mi}}
      - {limits: {cpu: 1, hugepages-2Mi: 4Mi}}
      - {limits: {example.com/a: 2}, requests: {example.com/a: 1}}
      - {limits: {requests.example.com/a: 1, pods: 1}}
  - spec.resourceClaims: [{name: a, resourceClaimName: a}]
    spec.containers.0.resources.claims: !each [[{name: a}, {name: a}], [{name: a, request: b}, {name: a}]]
  - {at: spec, resources.limits: {cpu: 1, hugepages-2Mi: 2Mi}, containers.0.resources.limits: {cpu: 2, hugepages-2Mi: 4Mi}}
  - {at: spec, resources: !each [{limits: {ephemeral-storage: 1}}, {claims: [{name: a}]}]}
  - {at: spec, os.name: linux, securityContext.windowsOptions: {}, containers.0.securityContext.windowsOptions: {}}
  - {at: spec, securityContext.windowsOptions.hostProcess: true, initContainers: [{name: i, image: a, securityContext: {windowsOptions: {hostProcess: false}}}]}
  - {at: spec, initContainers: [{name: i, image: a, securityContext: {windowsOptions: {hostProcess: true}}}]}
  - {spec.securityContext.windowsOptions.runAsUserName: !each ["a\tb", 'a\b\c', 'a\', '.a\b', ". ", 'NT AUTHORITY\a', !text [a., 130, 'a\b']]}
  - {spec.securityContext.windowsOptions.gmsaCredentialSpec: !text [a, 65537]}
  - {stored: {spec.os.name: windows}, status.containerStatuses: [{name: c, user: {linux: {uid: 1}}}]}
  - {stored: {spec.os.name: windows}, via: resize}
  - via: ephemeralcontainers
    stored: {spec.volumes: [{name: v}], spec.initContainers: [{name: i, image: a}]}
    spec.ephemeralContainers.0: !each
      - {name: c, image: a}
      - {name: e, image: " a"}
      - {<<: *debug, targetContainerName: i}
      - {<<: *debug, targetContainerName: x}
      - {<<: *debug, restartPolicy: Always}
      - {<<: *debug, lifecycle: {}}
      - {<<: *debug, volumeMounts: [{name: v, mountPath: /a, subPath: a}, {name: v, mountPath: /b, subPathExpr: a}]}
  - {via: ephemeralcontainers, stored: {spec.ephemeralContainers: [*debug]}, spec.ephemeralContainers.0: !each [null, {name: e, image: b}]}
  - stored: !each
      - &ended
        spec.initContainers: [{name: i, image: a}]
        spec.ephemeralContainers: [*debug]
        status.containerStatuses: [{name: c, state: {terminated: {exitCode: 1}}}]
        status.initContainerStatuses: [{name: i, state: {terminated: {exitCode: 0}}}]
        status.ephemeralContainerStatuses: [{name: e, state: {terminated: {exitCode: 0}}}]
      - {<<: *ended, spec.restartPolicy: Never}
      - {<<: *ended, spec.restartPolicy: OnFailure}
      - {<<: *ended, spec.containers.0.restartPolicy: Never, spec.containers.0.restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}]}
    at: !each [status.containerStatuses, status.initContainerStatuses, status.ephemeralContainerStatuses]
    0.state: {waiting: {}}
  - {via: !each ["GET /log?tailLines=-1", "GET /log?limitBytes=0", "GET /log?sinceSeconds=0", "GET /log?sinceSeconds=1&sinceTime=2020-01-01T00:00:00Z"]}
  - {via: "POST /binding?dryRun=All", metadata.name: plain, target: !each [{}, {kind: Pod, name: a}, {name: a b}]}
---
apiVersion: v1
kind: Pod
metadata: {name: containers}
spec:
  automountServiceAccountToken: false
  activeDeadlineSeconds: 1
  resourceClaims: [{name: a, resourceClaimName: a}, {name: b, resourceClaimTemplateName: b}]
  volumes: [{name: v, emptyDir: {}}, {name: d, persistentVolumeClaim: {claimName: d}}]
  initContainers:
    - {name: i, image: a, restartPolicy: Always, lifecycle: {preStop: &run {exec: {command: [a]}}}, livenessProbe: *run, readinessProbe: *run, startupProbe: *run, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}
  containers:
    - name: c
      image: a
      ports: [{name: http, containerPort: 80, hostPort: 80}]
      env:
        - {name: A, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: B, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
        - {name: C, valueFrom: {secretKeyRef: {name: a, key: a}}}
        - {name: D, valueFrom: {configMapKeyRef: {name: a, key: a}}}
        - {name: E, valueFrom: {fileKeyRef: {volumeName: v, path: a, key: a}}}
      envFrom: [{configMapRef: {name: a}}, {secretRef: {name: a}}]
      resources: {limits: {cpu: "1"}, requests: {cpu: "1"}, claims: [{name: a, request: r}]}
      resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}]
      restartPolicy: Never
      restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}]
      volumeMounts: [{name: v, mountPath: /v, subPath: a, readOnly: true, recursiveReadOnly: Enabled}]
      volumeDevices: [{name: d, devicePath: /d}]
      livenessProbe: {httpGet: {port: http, httpHeaders: [{name: A, value: b}]}}
      readinessProbe: {tcpSocket: {port: 80}}
      startupProbe: {grpc: {port: 80}}
      lifecycle: {postStart: *run, preStop: {sleep: {seconds: 1}}}
cases:
  - {spec.containers.0.volumeDevices.0: {name: v, devicePath: /v}}
  - {spec.containers.0.env.4.valueFrom.fileKeyRef: {volumeName: d, path: a, key: a=b}}
  - {spec.containers.0.startupProbe.successThreshold: 2}
  - {spec.hostUsers: false}
---
apiVersion: v1
kind: Pod
metadata: {name: running}
walk: [status]
spec:
  automountServiceAccountToken: false
  resourceClaims: [{name: a, resourceClaimTemplateName: a}]
  initContainers: [{name: i, image: a, resources: {limits: {cpu: "1"}}}]
  containers: [{name: c, image: a, resources: {limits: {cpu: "1", example.com/a: "1"}, claims: [{name: a}]}}]
status:
  conditions: [{type: Ready, status: "True"}]
  podIP: 192.0.2.1
  podIPs: [{ip: 192.0.2.1}, {ip: "2001:db8::1"}]
  hostIP: 192.0.2.2
  hostIPs: [{ip: 192.0.2.2}, {ip: "2001:db8::2"}]
  resourceClaimStatuses: [{name: a, resourceClaimName: a}]
  extendedResourceClaimStatus: {resourceClaimName: e, requestMappings: [{containerName: c, resourceName: example.com/a, requestName: r}]}
  containerStatuses:
    - {name: c, state: {running: {}}, resources: {}, user: {linux: {uid: 1, gid: 1}}, allocatedResourcesStatus: [{name: example.com/a, resources: [{resourceID: a, health: Healthy}]}]}
cases:
  - {status.containerStatuses.0.allocatedResourcesStatus.0.name: !each ["claim:a", "claim:b", "claim:e/r"]}
  - {status.containerStatuses.0.allocatedResourcesStatus.0.resources.0.message: !text [a, 1025]}
  - {via: resize, at: &both !each [spec.containers, spec.initContainers], 0.resources: null}
  - {via: resize, at: *both, 0.resources.limits.ephemeral-storage: 1}
  - {via: resize, at: *both, 0.resources.limits.cpu: 2}
  - {via: resize, at: *both, 0.name: x}
  - {via: resize, at: *both, "1": {name: x, image: a}}
  - {via: resize, spec.resources: {}}
  - {via: resize, spec.volumes: [{name: v}]}
  - {via: resize, spec.containers.0.resources.limits.memory: 1, spec.initContainers.0.resources.limits.memory: 1}
  - {via: resize, spec.initContainers.0.resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}
  - {via: resize, stored: {status.containerStatuses.0.resources: null}, spec.containers.0.resources.limits.cpu: 2}
  - {via: resize, stored: {spec.resources.limits: {cpu: 2, memory: 1Gi}}, spec.resources: !each [null, {limits: {cpu: 2}}, {limits: {cpu: 2, memory: 1Gi, hugepages-2Mi: 2Mi}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: placed, labels: {a: b}}
spec:
  automountServiceAccountToken: false
  containers: [{name: c, image: a}]
  schedulingGates: [{name: a}]
  nodeSelector: {a: b}
  tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 1}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: a, whenUnsatisfiable: DoNotSchedule, minDomains: 1, labelSelector: {}, matchLabelKeys: [a]}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [&term {matchExpressions: [{key: a, operator: In, values: [a, b]}], matchFields: [{key: metadata.name, operator: In, values: [a]}]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: *term}]
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - {topologyKey: a, labelSelector: {matchLabels: {other: b}, matchExpressions: [{key: c, operator: In, values: [a]}]}, namespaceSelector: {matchLabels: {a: b}}, matchLabelKeys: [a], mismatchLabelKeys: [other]}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: a}}]
cases:
  - {spec.topologySpreadConstraints.0.labelSelector: !each [{matchLabels: {a: b}}, {matchExpressions: [{key: c, operator: Exists, values: [a]}]}]}
---
apiVersion: v1
kind: Pod
metadata: {name: secured}
walk: [create]
spec:
  automountServiceAccountToken: false
  os: {name: linux}
  hostUsers: false
  shareProcessNamespace: false
  resources: {limits: {cpu: "1"}, requests: {cpu: "1"}}
  imagePullSecrets: [{name: a}]
  readinessGates: [{conditionType: a}]
  hostAliases: [{ip: 192.0.2.1, hostnames: [a]}]
  dnsConfig: {nameservers: [192.0.2.1], searches: [a], options: [{name: a}]}
  securityContext:
    <<: &common {runAsUser: 1, runAsGroup: 1, seLinuxOptions: {}, seccompProfile: &local {type: Localhost, localhostProfile: a}, appArmorProfile: *local}
    fsGroup: 1
    fsGroupChangePolicy: Always
    supplementalGroups: [1]
    supplementalGroupsPolicy: Merge
    seLinuxChangePolicy: Recursive
    sysctls: [{name: net.a, value: a}]
  containers: [{name: c, image: a, securityContext: {<<: *common, capabilities: {}, readOnlyRootFilesystem: true, privileged: false, allowPrivilegeEscalation: true, procMount: Unmasked}}]
cases:
  - {at: spec, os.name: windows, hostPID: true, hostIPC: true}
---
apiVersion: v1
kind: Pod
metadata: {name: windows}
walk: [create]
spec: {automountServiceAccountToken: false, os: {name: windows}, securityContext: {windowsOptions: &options {runAsUserName: a, gmsaCredentialSpec: a, gmsaCredentialSpecName: a}}, containers: [{name: c, image: a, securityContext: {windowsOptions: *options}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: volumes}
walk: [create]
spec:
  automountServiceAccountToken: false
  containers: [{name: c, image: a}]
  volumes:
    - name: a
      projected:
        sources:
          - secret: {name: a, items: [{key: a, path: other}]}
          - configMap: {name: a, items: [{key: a, path: b}]}
          - downwardAPI: {items: [{path: c, fieldRef: {fieldPath: metadata.name}}, {path: d, resourceFieldRef: &cpu {containerName: c, resource: limits.cpu}}]}
          - serviceAccountToken: {path: e}
          - clusterTrustBundle: {name: a, path: f}
          - clusterTrustBundle: {signerName: example.com/a, labelSelector: {matchLabels: {a: b}}, path: g}
          - podCertificate: {signerName: example.com/a, keyType: ED25519, credentialBundlePath: h, keyPath: i, certificateChainPath: j, maxExpirationSeconds: 3600, userAnnotations: {example.com/a: b}}
    - {name: b, ephemeral: {volumeClaimTemplate: {metadata: {labels: {a: b}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: "1"}}}}}}
    - {name: c, secret: {secretName: a, items: [{key: a, path: a}]}}
    - {name: d, configMap: {name: a, items: [{key: a, path: a}]}}
    - {name: e, downwardAPI: {items: [{path: a, fieldRef: {fieldPath: metadata.name}}, {path: b, resourceFieldRef: *cpu}]}}
    - {name: f, csi: {driver: a, nodePublishSecretRef: {name: a}}}
    - {name: g, hostPath: {path: /a}}
    - {name: h, image: {reference: a}}
    - {name: i, nfs: {server: a, path: /a}}
cases:
  - {metadata.name: !text [a, 253]}
  - {spec.volumes.0: {name: a, persistentVolumeClaim: {claimName: volumes-b}}}
  - {spec.volumes.0.projected.sources.6.podCertificate.userAnnotations: {"": a}}
  - {spec.volumes.0.projected.defaultMode: !each [511, 512]}
  - {spec.volumes.2.secret.items.0.path: ..a}
  - {spec.volumes.0.projected.sources.4.clusterTrustBundle.name: !each ["example.com:a:b", "example.com:a:B"]}
  - {at: spec.volumes.0.projected.sources.6.podCertificate, maxExpirationSeconds: 99999999, userAnnotations: {example.com/a: !text [a, 270000]}}
---
apiVersion: v1
kind: Pod
metadata: {name: plugins}
walk: [create]
spec:
  automountServiceAccountToken: false
  containers: [{name: c, image: a}]
  volumes:
    - {name: a, iscsi: {targetPortal: a, iqn: "iqn.2020-01.a:b", initiatorName: "iqn.2020-01.a:b", chapAuthSession: true, secretRef: {name: a}}}
    - {name: b, azureDisk: {diskName: a, diskURI: "https://a.invalid"}}
    - {name: c, flexVolume: {driver: a}}
    - {name: d, gitRepo: {repository: a, directory: a}}
    - {name: e, gcePersistentDisk: {pdName: a}}
    - {name: f, awsElasticBlockStore: {volumeID: a}}
    - {name: g, glusterfs: {endpoints: a, path: a}}
    - {name: h, flocker: {datasetName: a}}
    - {name: i, rbd: {monitors: [a], image: a}}
    - {name: j, cinder: {volumeID: a, secretRef: {name: a}}}
    - {name: k, cephfs: {monitors: [a]}}
    - {name: l, quobyte: {registry: "a:1", volume: a, tenant: a}}
    - {name: m, fc: {targetWWNs: [a], lun: 1}}
    - {name: o, azureFile: {secretName: a, shareName: a}}
    - {name: p, vsphereVolume: {volumePath: a}}
    - {name: q, photonPersistentDisk: {pdID: a}}
    - {name: r, portworxVolume: {volumeID: a}}
    - {name: s, storageos: {volumeName: a, secretRef: {name: a}}}
    - {name: t, scaleIO: {gateway: a, system: a, volumeName: a}}
cases:
  - {spec.volumes.0.iscsi.iqn: &names !each [iqn, eui, naa]}
  - {spec.volumes.0.iscsi.initiatorName: *names}
  - {spec.volumes.12.fc.wwids: [a]}
  - {spec.volumes.2.flexVolume.options: {k8s.io/a: b}}
---
apiVersion: v1
kind: PodTemplate
metadata: {name: sample}
template:
  metadata: {labels: {a: b}, annotations: {a: b}}
  spec: {containers: [{name: c, image: a}], serviceAccountName: a, priorityClassName: a, runtimeClassName: a, preemptionPolicy: Never, overhead: {cpu: "1"}, terminationGracePeriodSeconds: 1}
cases:
  - {template.spec.ephemeralContainers: [{name: e, image: a}]}
  - {template.metadata.annotations: !each [{controller.kubernetes.io/pod-deletion-cost: x}, {container.apparmor.security.beta.kubernetes.io/none: unconfined}]}
  - {template.metadata.annotations: {seccomp.security.alpha.kubernetes.io/pod: unconfined}, template.spec.securityContext.seccompProfile.type: RuntimeDefault}
