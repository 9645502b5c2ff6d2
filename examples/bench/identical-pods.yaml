# One Deployment of 1,000 identical pods.
jobs:
  - name: identical-pods
    namespace: identical-pods
    namespacedIterations: false
    preCreateNamespaces: true
    preLoadImages: false
    jobIterations: 1
    qps: 100000
    burst: 100000
    objects:
      - objectTemplate: templates/pause.yaml
        inputVars: {replicas: 1000}
