# The custom resource of the generated requests: every means of a schema that people use.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: gadgets, singular: gadget, kind: Gadget, shortNames: [gd], categories: [all]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.template.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}}
      selectableFields: [{jsonPath: .spec.mode}]
      additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.size}, {name: Mode, type: string, jsonPath: .spec.mode, priority: 1}, {name: Age, type: date, jsonPath: .metadata.creationTimestamp}]
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [size]
              x-kubernetes-validations:
                - {rule: "!has(self.limits) || self.size < 100", message: size must stay below 100, fieldPath: .size}
                - {rule: "self.size >= oldSelf.size", messageExpression: "self.size < 10 ? 'too small' : 'size cannot shrink'"}
              properties:
                size: {type: integer, format: int32, minimum: 1, maximum: 1000}
                mode: {type: string, enum: [fast, slow], default: slow}
                host: {type: string, pattern: "^[a-z.]+$", maxLength: 20, minLength: 2}
                port: {x-kubernetes-int-or-string: true}
                ratio: {type: number, exclusiveMinimum: true, minimum: 0}
                when: {type: string, format: date-time}
                "true": {type: boolean, nullable: true}
                tags: {type: array, x-kubernetes-list-type: set, maxItems: 4, items: {type: string}}
                parts:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items: {type: object, required: [name], properties: {name: {type: string}, weight: {type: integer, default: 5}}}
                limits: {type: object, maxProperties: 3, additionalProperties: {type: integer}}
                free: {type: object, x-kubernetes-preserve-unknown-fields: true}
                template: {type: object, default: {}, properties: {replicas: {type: integer, default: 1}}}
            status:
              type: object
              properties: {replicas: {type: integer}, selector: {type: string}, phase: {type: string, enum: [Ready, Waiting]}}
