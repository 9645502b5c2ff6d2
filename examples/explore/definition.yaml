apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: wikis.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: wikis, singular: wiki, kind: Wiki}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            required: [version]
            properties:
              version: {type: string}
              plugins: {type: object, additionalProperties: {type: boolean}}
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
