garbage:
  controller: garbage-collector
  given: {secret s: {owner: configmap o}}
  cases:
    an object without its owner is deleted:
      expect: [delete secret s]
      refused: {get * InternalError: [retry], delete * Conflict: [retry], delete * NotFound: []}
    an uncached owner keeps its dependent: {uncached: {configmap o: {}}, expect: [requeue 10]}
    a namesake is not the owner: {configmap o: {uid: new}, expect: [delete secret s]}
    a terminating object is left alone: {secret s: {deleting: true}, expect: []}
    the finalizer orphan selects the policy:
      secret s: {finalizers: [orphan]}
      expect: [delete secret s]
      stored: {secret s: {finalizers: [orphan]}}
    a finalizer means nothing before the deletion: {configmap o: {finalizers: [foregroundDeletion]}, expect: []}
    another finalizer keeps the dependents: {configmap o: {deleting: true, finalizers: [example.com/hold]}, expect: []}
    a cluster-scoped object is collected: {secret s: null, pv v: {owner: node gone}, expect: [delete pv v]}
    an owner of an unknown kind counts as existing:
      secret s: null
      pv v: {owner: [node gone, widget w]}
      expect: [patch pv v, requeue 60]
      refused: {patch * Conflict: [retry]}
    dependents are orphaned before their owner goes:
      configmap o: {deleting: true, finalizers: [orphan]}
      expect: [patch secret s, patch configmap o]
      refused: {patch secret * Conflict: [retry], patch secret * NotFound: [patch configmap o]}
    a dependent blocks only the owner that it says:
      configmap o: &foreground {deleting: true, finalizers: [foregroundDeletion]}
      secret s: {owner: [configmap o, configmap other], deleting: true}
      expect: [patch configmap o]
    a foreground deletion passes down and keeps blocking:
      configmap o: *foreground
      secret child: {owner: secret s}
      expect: [delete secret s]
      stored: {secret s: {finalizers: [foregroundDeletion]}}
    a released dependent stops blocking:
      configmap o: *foreground
      secret s: {deleting: true}
      expect: []
      then: [{secret s: {owner: null}, expect: [patch configmap o]}]
    a wrong reference to an uncached owner does not condemn its other dependents:
      secret a: {owner: configmap misspelled configmap-o}
      uncached: {configmap o: {}}
      expect: [delete secret a, requeue 10]
    an object without an owner is deleted in the background: {secret child: {owner: secret s}, stored: {secret s: null}}
    a last dependent needs no foreground deletion: {configmap o: *foreground, stored: {secret s: null}}
    the finalizer orphan means nothing before the deletion: {configmap o: {finalizers: [orphan]}, expect: []}
    a cycle of waiting objects is broken:
      configmap o: {<<: *foreground, owner: secret s}
      expect: [patch secret s, requeue 0]
      then: [{expect: [patch configmap o, delete secret s]}]
    a recreated owner does not inherit the dependents:
      configmap o: {}
      then: [{configmap o: {uid: new}, expect: [delete secret s]}]
    a changed owner is checked:
      configmap o: {}
      then: [{secret s: {owner: configmap gone}, expect: [delete secret s]}]
    a kind stays watched for a minute after its definition is gone:
      secret s: null
      crd widgets.example.com: {}
      then: [{crd widgets.example.com: null, expect: [requeue 60]}]

definitions:
  controller: customresourcedefinition
  key: widgets.example.com
  given:
    crd widgets.example.com: {}
  cases:
    free names are accepted:
      crd widgets.example.com: {spec.names: &names {singular: widget, shortNames: [w], categories: [all]}}
      stored: {crd widgets.example.com: {status.acceptedNames: *names}}
      refused: {update * Conflict: [retry], update * NotFound: []}
    a taken short name is accepted once it is free:
      crd widgets.example.com: {spec.names: *names, status.conditions: null}
      crd wheels.example.com: &wheels
        spec.names: &taken {plural: wheels, kind: Wheel, shortNames: [w]}
        status.acceptedNames: *taken
      stored: {crd widgets.example.com: {status.conditions: [{reason: ShortNamesConflict}, {reason: NotAccepted}]}}
      then:
        - {}
        - crd wheels.example.com: null
          stored: {crd widgets.example.com: {status.conditions.Established.status: "True"}}
    a definition stays while its objects remain:
      crd widgets.example.com: {finalizers: &cleanup [customresourcecleanup.apiextensions.k8s.io]}
      then:
        - widget w: {finalizers: [example.com/hold]}
        - {crd widgets.example.com: {deleting: true}, expect: [update crd */status]}
        - expect: [deletecollection widget, requeue 0]
      refused: {list * InternalError: [requeue 0], list * NotFound: [patch crd *]}
    without the finalizer no object is deleted: {crd widgets.example.com: {deleting: true}, expect: []}

migrations:
  controller: storage-version-migrator
  given:
    migration m: {spec.resource: {group: example.com, resource: widgets}}
    crd widgets.example.com: {}
  cases:
    the definition is marked first:
      expect: &both [update crd */status, &status update migration m/status]
      refused: {update crd * Conflict: [retry], update crd * NotFound: [*status], update migration * NotFound: []}
    a busy server interrupts the migration:
      then: [{widget w: {}, expect: [patch widget w, *status]}]
      refused: {patch * InternalError: [*status, retry]}
    a failure is recorded in the definition:
      migration m: {conditions: {Running: true, Failed: true}}
      stored: {crd widgets.example.com: {status.conditions.StorageMigrating.reason: MigrationFailed}}
      refused: {update crd * Conflict: [retry]}
    a refused object fails the migration:
      refusing: patch * Forbidden
      then: [{widget w: {}, stored: {migration m: {status.conditions.Failed.status: "True"}}}]
    an object that another client rewrote counts as migrated:
      refusing: patch * Conflict
      then: [{widget w: {}, stored: {migration m: {status.conditions.Succeeded.status: "True"}}}]
    a running migration goes before an older one:
      migration younger:
        spec.resource: {group: example.com, resource: widgets}
        creationTimestamp: now+1
        conditions: {Running: true}
      expect: [update migration younger/status]

services:
  controller: apiservice-registration
  cases:
    only served versions are registered:
      crd widgets.example.com:
        spec.versions:
          - {name: v1, served: true, storage: true, schema: &schema {openAPIV3Schema: {type: object}}}
          - {name: v2, served: false, storage: false, schema: *schema}
      expect: [create apiservice v1.example.com]
      refused: {create * InternalError: [retry], create * AlreadyExists: []}
    a definition that is not established is not registered:
      crd widgets.example.com: {status.conditions: null}
      expect: []
