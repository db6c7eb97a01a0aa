apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: databases.example.com
spec:
  group: example.com
  names: {kind: Database, plural: databases}
  scope: Namespaced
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
              required: [shards]
              properties:
                shards: {type: integer, minimum: 0, maximum: 100}
                version: {type: string, default: "1"}
                backup:
                  description: A new value requests one backup.
                  type: string
                  pattern: "^[a-z0-9]{1,20}$"
            status:
              type: object
              properties:
                shards:
                  description: The shards with a lower index are in service.
                  type: integer
                backup:
                  description: The last request that has its backup.
                  type: string
                observedGeneration: {type: integer}
