# A roll-out sends requests to pods that are still starting.
# explain svc/shop: have no readinessProbe
version: 1
name: no-readiness-probe
duration: 5m
cluster:
  nodes: [{ count: 3 }]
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
behaviours:
  shop: { readyAfter: { constant: 20s } }
traffic:
  - { service: shop, rate: 5/s, start: 90s }
steps:
  - { at: 2m, setImage: { workload: shop, image: "shop:2" } }
