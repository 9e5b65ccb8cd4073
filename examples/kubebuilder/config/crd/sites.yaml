apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: sites.web.example.com }
spec:
  group: web.example.com
  names: { kind: Site, plural: sites }
  scope: Namespaced
  conversion:
    strategy: Webhook
    webhook:
      conversionReviewVersions: [v1]
      clientConfig: { service: { namespace: sites-system, name: webhook-service, path: /convert } }
  versions:
    - name: v1
      served: true
      storage: true
      subresources: { status: {} }
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [title]
              properties: { title: { type: string }, replicas: { type: integer }, image: { type: string } }
            status: { type: object, x-kubernetes-preserve-unknown-fields: true }
    - name: v1beta1
      served: true
      storage: false
      subresources: { status: {} }
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [title]
              properties: { title: { type: string }, size: { type: integer }, image: { type: string } }
            status: { type: object, x-kubernetes-preserve-unknown-fields: true }
