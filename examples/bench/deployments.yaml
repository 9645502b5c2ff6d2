# 300 different Deployments of 2 pods, each with a Service.
global:
  functionTemplates: [templates/pod.tpl]
jobs:
  - name: deployments
    namespace: deployments
    namespacedIterations: false
    preCreateNamespaces: true
    preLoadImages: false
    jobIterations: 300
    qps: 100000
    burst: 100000
    objects:
      - objectTemplate: templates/deployment.yaml
      - objectTemplate: templates/service.yaml
