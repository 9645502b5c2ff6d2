pods:
  controller: pod-stages
  given:
    crd stages.kwok.x-k8s.io:
      spec: {group: kwok.x-k8s.io, scope: Cluster, names: &names {plural: stages, kind: Stage}}
      spec.versions:
        - name: v1alpha1
          served: true
          storage: true
          schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      status.acceptedNames: *names
    pod a: {}
    stage s:
      spec: {resourceRef: {kind: Pod}, selector: {matchLabels: {app: web}}}
      spec.steps: [{finalizers: {add: [{value: example.com/hold}]}}, {event: {reason: Held}}]
  cases:
    a refused step ends the Stage:
      expect: [patch pod a, Held]
      refused: {patch * InternalError: [retry], patch * Conflict: []}
    a step without a change is skipped: {pod a: {finalizers: [example.com/hold]}, expect: [Held]}
    a Stage waits for its delay: {stage s: {spec.delay.durationMilliseconds: 5000}, expect: [requeue 5]}
    a Stage for nodes does not apply: {stage s: {spec.resourceRef.kind: Node}, expect: []}
    only a pod that followed Stages is removed without its kubelet:
      then: [{pod a: &leaving {deleting: true, labels: null}, pod b: *leaving, expect: [delete pod a]}]
