# 900 custom objects by server-side apply, and the same apply again, which changes nothing.
jobs:
  - name: route-definition
    preLoadImages: false
    jobPause: 6s  # kube-apiserver delays creations for five seconds after a definition is established.
    objects:
      - objectTemplate: templates/route-definition.yaml
  - name: apply
    namespace: routes
    namespacedIterations: false
    preCreateNamespaces: true
    preLoadImages: false
    jobIterations: 900
    qps: 100000
    burst: 100000
    jobType: apply
    objects:
      - objectTemplate: templates/route.yaml
        wait: false
  - name: apply-again
    namespace: routes
    namespacedIterations: false
    preCreateNamespaces: true
    preLoadImages: false
    jobIterations: 900
    qps: 100000
    burst: 100000
    jobType: apply
    objects:
      - objectTemplate: templates/route.yaml
        wait: false
