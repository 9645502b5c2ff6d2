apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: as.example.org}
spec:
  group: example.org
  scope: Cluster
  names: &names {plural: as, singular: a, kind: A, listKind: AList, shortNames: [b], categories: [c]}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {name: a, namespace: a}}}}
  versions:
    - name: v1
      served: true
      storage: true
      deprecated: true
      deprecationWarning: a
      subresources: {status: {}, scale: {specReplicasPath: .spec.a, statusReplicasPath: .status.a, labelSelectorPath: .status.b}}
      selectableFields: [{jsonPath: .a}]
      additionalPrinterColumns: [{name: A, type: string, jsonPath: .a}]
      schema:
        openAPIV3Schema:
          type: object
          x-kubernetes-validations: [{rule: "true", message: a, fieldPath: .a}]
          properties: {a: {type: string}}
    - {name: v2, served: false, storage: false, schema: {openAPIV3Schema: {type: object, description: b}}}
status:
  acceptedNames: *names
  storedVersions: [v1]
  conditions:
    - {type: NamesAccepted, status: "True", reason: NoConflicts, message: no conflicts found, lastTransitionTime: "2020-01-01T00:00:00Z"}
    - {type: Established, status: "True", reason: InitialNamesAccepted, message: the initial names have been accepted, lastTransitionTime: "2020-01-01T00:00:00Z"}
cases:
  - {via: !each [create, update], metadata.generateName: !each [a, as.example.org]}
  - {metadata.name: as.a.k8s.io, spec.group: a.k8s.io, metadata.annotations: !each [null, {api-approved.kubernetes.io: a}, {api-approved.kubernetes.io: unapproved}]}
  - {spec.names.listKind: A}
  - {spec.versions.0.deprecationWarning: "a\tb"}
  - {spec.versions.1: null, spec.versions.0.schema: !each [null, {openAPIV3Schema: {type: object, id: a}}]}
  - {spec.preserveUnknownFields: true, spec.versions.0.schema.openAPIV3Schema.properties.a.default: a}
  - {spec.versions.0.subresources.scale: {specReplicasPath: .a, statusReplicasPath: .a, labelSelectorPath: .a}}
  - {at: spec.versions.0, schema.openAPIV3Schema: {type: object, properties: !map ["a#", {type: string}, 9]}, selectableFields: !list [{jsonPath: ".a#"}, 9]}
  - {at: spec.versions.0, schema.openAPIV3Schema.properties.metadata: {type: object, properties: {name: {type: string}}}, selectableFields.0.jsonPath: !each [.metadata, .metadata.name, "['a']"]}
  - spec.versions.1.schema.openAPIV3Schema: !each
      - {type: string}
      - {type: object, additionalProperties: {type: string}}
      - {type: object, properties: {kind: {type: integer}, apiVersion: {type: integer}, metadata: {type: string}}}
      - {type: object, properties: {kind: {type: string, default: A}}}
      - {type: object, properties: {metadata: {type: object, properties: {labels: {type: object}}}}}
      - {type: object, properties: {metadata: {type: object, properties: {name: {type: string, default: a}}}}}
      - {type: object, properties: {metadata: {type: object, description: a}}}
      - {type: object, properties: {metadata: {type: object}}, not: {properties: {metadata: {}}}}
      - {type: object, anyOf: [{properties: {a: {}}}]}
      - {type: object, anyOf: [{items: {}}]}
  - at: &property spec.versions.1.schema.openAPIV3Schema.properties.a
    "": !each
      - {}
      - {type: "null"}
      - {type: array}
      - {type: array, items: {}}
      - {type: array, items: [{type: string}]}
      - {type: string, pattern: (}
      - {type: string, pattern: "(?=a)"}
      - {type: string, default: 1}
      - {type: string, default: a, x-kubernetes-validations: [{rule: "self != 'a'"}]}
      - {type: object, default: {a: b}}
      - {type: object, default: {a: b}, x-kubernetes-preserve-unknown-fields: true}
      - {type: object, default: {a: b}, additionalProperties: {type: string}}
      - {type: array, default: [{a: b}], items: {type: object}}
      - {type: object, default: {}, properties: {a: {type: string, default: b}}, x-kubernetes-validations: [{rule: "self.a == 'b'"}]}
      - {type: string, default: a, maxLength: 1, x-kubernetes-validations: [{rule: self == oldSelf}]}
      - {type: string, default: a, maxLength: 1, x-kubernetes-validations: [{rule: self != oldSelf}]}
      - {type: object, dependencies: {a: [b]}}
      - {type: object, anyOf: [{properties: {a: {}}}]}
      - {type: object, properties: {a: {type: string}}, additionalProperties: {type: string}}
      - {type: string, x-kubernetes-map-type: atomic}
      - {x-kubernetes-preserve-unknown-fields: true, x-kubernetes-map-type: atomic, x-kubernetes-list-type: atomic}
      - {x-kubernetes-preserve-unknown-fields: true, x-kubernetes-validations: [{rule: "true"}]}
      - {x-kubernetes-int-or-string: true, x-kubernetes-preserve-unknown-fields: true}
      - {x-kubernetes-int-or-string: true, x-kubernetes-embedded-resource: true}
      - {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
      - {type: object, x-kubernetes-embedded-resource: true}
      - {<<: &embedded {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}, type: string}
      - {<<: *embedded, additionalProperties: true}
      - {<<: *embedded, default: {kind: A}}
      - {<<: *embedded, properties: {kind: {type: integer}}}
      - {<<: *embedded, properties: {metadata: *embedded}}
      - {<<: *embedded, properties: {metadata: {type: object, default: {name: 1}}}}
      - {<<: *embedded, properties: {metadata: {type: object, properties: {name: {type: string, default: a/b}}}}}
      - {<<: *embedded, properties: {metadata: {type: object, properties: {labels: {type: object, additionalProperties: {type: string, default: a}}}}}}
      - {type: array, items: {type: string, maxLength: 1, x-kubernetes-validations: [{rule: self == oldSelf}]}, maxItems: 1}
      - {type: array, items: {type: string}, x-kubernetes-validations: [{rule: "self.all(a, self.all(b, a == b))"}]}
      - {type: array, items: {type: string}, x-kubernetes-validations: [{rule: "true", messageExpression: "self.all(a, self.all(b, a == b)) ? 'a' : 'b'"}]}
  - at: *property
    type: object
    allOf.0: !each [{type: object}, {additionalProperties: {}}, {default: {}}, {title: a}, {description: a}, {nullable: true}, {x-kubernetes-preserve-unknown-fields: true}, {x-kubernetes-embedded-resource: true}, {x-kubernetes-int-or-string: true}, {x-kubernetes-list-map-keys: [a]}, {x-kubernetes-list-type: atomic}, {x-kubernetes-map-type: atomic}, {x-kubernetes-validations: [{rule: "true"}]}, {uniqueItems: true}, {pattern: (}]
  - at: *property
    type: array
    x-kubernetes-list-type: set
    items: !each [{type: object}, {type: string, nullable: true}, {type: array, items: {type: string}, x-kubernetes-list-type: set}]
  - at: *property
    type: array
    x-kubernetes-list-type: map
    x-kubernetes-list-map-keys: [a]
    items: !each [null, [{type: object}], {type: string}, {type: object}, {type: object, properties: {a: {type: string}}}, {type: object, required: [a], properties: {a: {type: object}}}, {type: object, required: [a], properties: {a: {type: string, nullable: true}}}]
  - at: *property
    type: array
    items: {type: object, required: [a], properties: {a: {type: string}}}
    x-kubernetes-list-type: !each [map, atomic]
    x-kubernetes-list-map-keys: !each [null, [a, a]]
  - at: *property
    type: object
    x-kubernetes-validations.0: !each [{rule: "true ||\nfalse"}, {rule: "1"}, {rule: "true", message: " "}, {rule: "true", message: "a\nb"}, {rule: "true", messageExpression: " "}, {rule: "true", fieldPath: " "}, {rule: "true", fieldPath: "a\nb"}]
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: sample}
walk: []
spec: {fixed: a}
schema:
  type: object
  properties:
    status: {type: object, x-kubernetes-preserve-unknown-fields: true}
    spec:
      type: object
      required: [fixed]
      properties:
        fixed: {type: string, maxLength: 3, x-kubernetes-validations: [{rule: self == oldSelf}]}
        template: {type: object, x-kubernetes-preserve-unknown-fields: true}
        embedded: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
        choice: {type: string, enum: [a], minLength: 1}
        set: {type: array, minItems: 1, maxItems: 2, x-kubernetes-list-type: set, items: {type: string}}
        map: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a], items: {type: object, required: [a], properties: {a: {type: string}}}}
        pairs: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a, b], items: {type: object, required: [a], properties: {a: {type: string}, b: {type: string, default: b}}}}
        fields: {type: object, minProperties: 1, maxProperties: 1, additionalProperties: {type: string}}
        mixed: {x-kubernetes-int-or-string: true, x-kubernetes-validations: [{rule: self > 0}]}
        number:
          type: integer
          x-kubernetes-validations:
            - {rule: 6 / self >= 0}
            - {rule: self != 1, reason: FieldValueForbidden}
            - {rule: self != 2, reason: FieldValueRequired}
            - {rule: self != 3, reason: FieldValueDuplicate}
            - {rule: self != 5, reason: FieldValueInvalid}
            - {rule: self != 4, messageExpression: "'four'"}
cases:
  - {via: !each [create, update], spec.fixed: !each [null, b, long, 1]}
  - {spec.choice: !each [b, ""]}
  - {spec.set: !each [[], [a, a], [a, b, c]]}
  - {spec.map: !each [[{a: b}, {a: b}], [1, 2], [{}, {}]]}
  - {spec.pairs: [{a: b}, {a: b}]}
  - {spec.fields: !each [{}, {a: a, b: b}]}
  - {spec.mixed: a}
  - {spec.number: !each [0, 1, 2, 3, 4, 5]}
  - {spec.template.replicas: &counts !each [a, -1, 2147483648]}
  - {status.replicas: *counts}
  - {status.selector: 1}
  - {via: !each [create, update], kind: Other}
  - {via: update, metadata.resourceVersion: null}
  - spec.embedded: !each [{}, {apiVersion: 1, kind: A}, {apiVersion: v1, kind: 1}, {apiVersion: "", kind: ""}, {apiVersion: a/b/c, kind: A}, {apiVersion: v1, kind: a b}]
  - {at: spec.embedded, apiVersion: v1, kind: A, metadata: !each [1, {name: 1}, {name: a/b}, {namespace: a b}, {generation: -1}, {labels: {a b: c}}, {managedFields: [{operation: A, fieldsType: A}, {}]}]}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.example.net}
spec: {group: example.net, version: v1, groupPriorityMinimum: 1, versionPriority: 1, insecureSkipTLSVerify: true, service: {name: a, namespace: a}}
status: {conditions: [{type: Available, status: "False", reason: ServiceNotFound, message: service/a in "a" is not present, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
cases:
  - {via: !each [create, update], metadata.generateName: !each [a, v1.example.net]}
  - {spec.service: null, spec.caBundle: YQ==}
  - {metadata.name: v2., spec.group: "", spec.version: v2}
