# 300 different Jobs of one pod.
global:
  functionTemplates: [templates/pod.tpl]
jobs:
  - name: jobs
    namespace: jobs
    namespacedIterations: false
    preCreateNamespaces: true
    preLoadImages: false
    jobIterations: 300
    qps: 100000
    burst: 100000
    objects:
      - objectTemplate: templates/job.yaml
