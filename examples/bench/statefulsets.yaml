# 100 different StatefulSets of 3 ordered pods.
global:
  functionTemplates: [templates/pod.tpl]
jobs:
  - name: statefulsets
    namespace: statefulsets
    namespacedIterations: false
    preCreateNamespaces: true
    preLoadImages: false
    jobIterations: 100
    qps: 100000
    burst: 100000
    objects:
      - objectTemplate: templates/statefulset.yaml
