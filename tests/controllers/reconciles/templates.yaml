# A small valid object of each kind. Workloads select the label app=web, which every pod has.
pod:
  labels: &labels {app: web}
  spec: {nodeName: n1, containers: &containers [{name: main, image: "web:1"}]}
  status: {phase: Running}
deployment: &workload
  labels: *labels
  spec: {selector: {matchLabels: *labels}, template: {metadata: {labels: *labels}, spec: {containers: *containers}}}
rs: *workload
daemonset: *workload
statefulset: *workload
replicationcontroller:
  spec.template: {metadata: {labels: *labels}, spec: {containers: *containers}}
controllerrevision: # Has the template of the workloads, with the server's defaults.
  labels: *labels
  revision: 5
  data.spec.template: {$patch: replace, metadata: {labels: *labels}}
  data.spec.template.spec:
    containers:
      - {name: main, image: "web:1", imagePullPolicy: IfNotPresent, resources: {},
         terminationMessagePath: /dev/termination-log, terminationMessagePolicy: File}
    dnsPolicy: ClusterFirst
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
job: {<<: *workload, spec.manualSelector: true, spec.template.spec.restartPolicy: Never}
cronjob:
  spec.schedule: "@every 1h"
  spec.jobTemplate.spec.template.spec: {restartPolicy: Never, containers: *containers}
pdb: {spec.selector.matchLabels: *labels}
node: {conditions: {Ready: true}}
service: {spec: {selector: *labels, clusterIP: 10.96.0.9, ports: [{port: 80}]}}
pvc: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
pv: {spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data/claims/v}}}
storageclass: {provisioner: podium.io/local}
resourceclaim: {spec: &claim {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}}
resourceclaimtemplate: {spec.spec: *claim}
crd:
  spec: {group: example.com, scope: Namespaced, names: &names {plural: widgets, kind: Widget}}
  spec.versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
  status: {acceptedNames: *names, storedVersions: [v1]}
  conditions: {NamesAccepted: true, Established: true}
