# A paused Deployment is scaled into a quota. Its template is unchanged.
# summary exceeded quota
# silence rollout of
version: 1
name: paused-without-rollout
duration: 3m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 3
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: shop }
      spec: { selector: { app: shop }, ports: [{ port: 80 }] }
  - manifest: { apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: { hard: { pods: "3" } } }
steps:
  - { at: 90s, patch: { kind: Deployment, name: shop, fields: { spec: { paused: true, replicas: 5 } } } }
