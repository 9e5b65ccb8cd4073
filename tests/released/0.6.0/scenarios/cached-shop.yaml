# An entry point that calls a cache with one pod.
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: { name: web }
    spec:
      replicas: 2
      selector: { matchLabels: { app: web } }
      template:
        metadata: { labels: { app: web } }
        spec: { containers: [{ name: web, image: "web:1", env: [{ name: CACHE_ADDR, value: "cache:6379" }] }] }
  - apiVersion: apps/v1
    kind: Deployment
    metadata: { name: cache }
    spec:
      strategy: { type: Recreate }
      selector: { matchLabels: { app: cache } }
      template:
        metadata: { labels: { app: cache } }
        spec: { containers: [{ name: cache, image: "cache:1" }] }
  - { apiVersion: v1, kind: Service, metadata: { name: web }, spec: { type: LoadBalancer, selector: { app: web }, ports: [{ port: 80 }] } }
  - { apiVersion: v1, kind: Service, metadata: { name: cache }, spec: { selector: { app: cache }, ports: [{ port: 6379 }] } }
