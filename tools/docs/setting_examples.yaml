# An example for each setting that has a structure. settings.py shows each paragraph with the setting of its first line.

apiserver:
  emulated-version: "1.35"
  service-node-port-range: 30000-30099
  enable-admission-plugins: AlwaysPullImages

backup:
  schedule: "0 3 * * *"
  destination: /mnt/backups
  keep: 7
  volumes: true

behaviours:
  - {image: "web:*", readyAfterSeconds: 5, logLines: [listening]}
  - {image: "db:*", commands: [{command: "psql *", exitCode: 0, output: ready}]}
  - {label: app, value: migration, runSeconds: 10, exitCode: 3}

dns:
  hosts:
    db.example.test: 192.168.1.20
    "*.apps.example.test": 192.168.1.5
  forward:
    corp.example: [10.0.0.53]

etcd:
  compact: false
store: etcd://127.0.0.1:2379

history: {age: 72h, size: 2Gi}

images:
  example/site: [python3, -m, http.server, "8080"]    # a pod with the image example/site runs this command
  python: [/usr/bin/python3]                          # the pod's args are appended

ingress: {classes: [nginx, traefik], httpPort: 8080, httpsPort: 8443}

ingressAllowedNetworks: [127.0.0.1/32]

metricsAddresses: {kube-scheduler: "0.0.0.0:10259", kube-proxy: "0.0.0.0:10249"}

kubelet:
  maxPods: 50
  systemReserved: {cpu: 100m, memory: 256Mi}
  nodes:
    node-1: {memory: 8Gi, labels: {disk: ssd}}

manifests: [deploy, namespaces.yaml]

members: {1: "tcp://192.168.1.5:2380", 2: "tcp://192.168.1.6:2380", 3: "tcp://192.168.1.7:2380"}
member: 1

place: {scheduler: worker}

portMappings:
  - {hostPort: 8080, node: node-1, nodePort: 30080}

registryMirrors:
  docker.io: ["mirror.example:5000"]

scheduler:
  apiVersion: kubescheduler.config.k8s.io/v1
  kind: KubeSchedulerConfiguration
  profiles:
    - schedulerName: default-scheduler
      pluginConfig:
        - {name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated}}}

tlsSAN: [podium.example.com, 203.0.113.7]
