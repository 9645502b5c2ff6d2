jobs:
  - name: greetings
    namespace: greetings
    namespacedIterations: false
    jobIterations: 200
    qps: 1000
    burst: 1000
    maxWaitTimeout: 5m
    measurements:
      - name: conditionLatency
        kind: Greeting
        thresholds:
          - {conditionType: Ready, metric: P99, threshold: 5m}
    objects:
      - objectTemplate: greeting.yaml
        waitOptions:
          customStatusPaths:
            - key: '.conditions[] | select(.type == "Ready") | .status'
              value: "True"
