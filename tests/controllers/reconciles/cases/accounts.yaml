namespaces:
  controller: namespace
  given: {namespace gone: {deleting: true, status.phase: Terminating}}
  cases:
    a namespace stays until every kind is known to be empty:
      expect: &finalized [update namespace gone/finalize]
      refused: {list secret NotFound: *finalized, update * Conflict: [retry], update * NotFound: []}
    a failed list is reported:
      refusing: list secret InternalError
      expect: [refused, update namespace gone/status, retry]
      stored:
        namespace gone:
          status.conditions: [&fine {status: "False"}, *fine, {reason: ContentDeletionFailed}, *fine, *fine]
    a retry does not empty a new namespace of the same name:
      refusing: list secret InternalError
      then: [{namespace gone: {uid: new, metadata.deletionTimestamp: null}, expect: []}]
    an unavailable API holds the namespace:
      apiservice v1.example.com:
        spec:
          group: example.com
          version: v1
          groupPriorityMinimum: 1
          versionPriority: 1
          service: {namespace: default, name: missing}
      expect: [update namespace gone/status, requeue 0]
      refused: {update * InternalError: [retry], update * Conflict: [requeue 0]}
    a namespace without the finalizer is left alone:
      refusing: list secret InternalError
      then: [{namespace gone: {spec.finalizers: [example.com/hold]}, expect: []}]

default-accounts:
  controller: serviceaccount
  cases:
    a namespace gets its account:
      namespace team: {}
      expect: [create serviceaccount default]
      refused: &creation {create * InternalError: [retry], create * AlreadyExists: []}
    a terminating namespace gets no account: {namespace team: {deleting: true}, expect: []}

root-ca:
  controller: root-ca
  options: {certificate: ca}
  cases:
    a namespace gets the certificate:
      namespace team: {}
      expect: [create configmap kube-root-ca.crt]
      refused: *creation
    a terminating namespace gets no certificate: {namespace team: {deleting: true}, expect: []}
    a correct ConfigMap is not written again: {namespace team: {}, then: [{expect: []}]}

tokens:
  controller: token-secrets
  given:
    serviceaccount robot: {}
    secret t:
      type: kubernetes.io/service-account-token
      annotations: {kubernetes.io/service-account.name: robot}
      data: {token: dA==, namespace: dA==}
  cases:
    a filled Secret gets the uid of its account:
      expect: [patch secret t]
      then: [{expect: []}, {secret t: null, expect: []}]
    a Secret is deleted only if its account is surely gone:
      serviceaccount robot: null
      expect: [delete secret t]
      refused: {get * InternalError: [retry]}
    a terminating Secret is left alone: {secret t: {deleting: true}, expect: []}
    a deleted Secret leaves the list of its account:
      serviceaccount robot: {secrets: [{name: t}]}
      then: [{secret t: null, expect: [patch serviceaccount robot]}]
      refused: {patch serviceaccount * Conflict: [retry], patch serviceaccount * NotFound: []}
    a deleted Secret of another type stays listed:
      serviceaccount robot: {secrets: [{name: t}]}
      secret t: {type: Opaque}
      then: [{secret t: null, expect: []}]
    a server without a signing key is not asked again:
      secret t: {data: null}
      expect: [create serviceaccount robot/token 503]

quotas:
  controller: resourcequota
  ignore: [requeue 300]
  cases:
    storage is counted from claims:
      resourcequota q: {spec.hard: {requests.storage: 9Gi}}
      pvc c: {}
      stored: {resourcequota q: {status.used: {requests.storage: 1Gi}}}
      refused: {update * InternalError: [retry], update * Conflict: []}
    devices are counted by class:
      resourcequota q: {spec.hard: {gpu.deviceclass.resource.k8s.io/devices: "9"}}
      resourceclaim c: {}
      then: [{wait: 1, stored: {resourcequota q: {status.used: {gpu.deviceclass.resource.k8s.io/devices: "1"}}}}]
    a pod outside the scope is not counted:
      resourcequota q: {spec: {hard: {pods: "9"}, scopes: [Terminating]}}
      pod a: {}
      stored: &unused {resourcequota q: {status.used.pods: "0"}}
    a pod that is stuck terminating stops counting:
      resourcequota q: {spec.hard.pods: "9"}
      pod a: {}
      then:
        - {}
        - {pod a: {deleting: true}, expect: [requeue 31]}
        - {wait: 32, stored: *unused, expect: [update resourcequota q/status]}
    unknown and cluster-scoped kinds use nothing:
      resourcequota q: {spec.hard: {count/nodes: "9", count/widgets.example.com: "9"}}
      crd widgets.example.com: {spec.scope: Cluster}
      node n1: {}
      expect: [update resourcequota q/status]
      stored: {resourcequota q: {status.used: {count/nodes: "0", count/widgets.example.com: "0"}}}
    a cluster-scoped custom object uses nothing:
      crd gadgets.example.com:
        spec: {scope: Cluster, names: &gadgets {plural: gadgets, kind: Gadget}}
        status.acceptedNames: *gadgets
      then:
        - gadget g: {}
          resourcequota q: {spec.hard: {count/gadgets.example.com: "9"}}
          stored: {resourcequota q: {status.used: {count/gadgets.example.com: "0"}}}
    a terminating claim counts until it is gone:
      resourcequota q: {spec.hard: {requests.storage: 9Gi}}
      pvc c: {deleting: true, metadata.deletionTimestamp: now-99}
      then:
        - {}
        - pvc c: {spec.resources.requests.storage: 2Gi}
          stored: {resourcequota q: {status.used: {requests.storage: 2Gi}}}
    a recreated quota counts afresh:
      resourcequota q: &pods {spec.hard.pods: "9"}
      pod a: {}
      then: [{resourcequota q: null}, {pod a: null}, {resourcequota q: *pods, stored: *unused}]
    a deleted custom object frees quota:
      crd widgets.example.com: {}
      then:
        - {widget w: {}, resourcequota q: {spec.hard: {count/widgets.example.com: "9"}}}
        - {}
        - {widget w: null, stored: {resourcequota q: {status.used: {count/widgets.example.com: "0"}}}}

roles:
  controller: clusterrole-aggregation
  given:
    clusterrole all: {aggregationRule.clusterRoleSelectors: [{matchLabels: {part: a}}]}
    clusterrole part: {labels.part: a, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
  cases:
    a terminating role gains no rules: {clusterrole all: {deleting: true}, expect: []}
    a relabelled role takes its rules away:
      then: [{}, {clusterrole part: {labels: null}, stored: {clusterrole all: {rules.0: null}}}]
    complete rules are written once: {expect: [patch clusterrole all], then: [{expect: []}]}
