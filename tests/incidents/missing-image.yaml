# A rollout to an image that doesn't exist.
# explain deployment/shop: shop:2 can't be pulled
# explain deployment/shop: has not finished
# explain step/1: Ended
# summary rollout of default/shop not finished: 1 of 3 pods updated
version: 1
name: missing-image
duration: 5m
cluster:
  nodes: [{ count: 3 }]
  images: { list: { "shop:1": { size: 50M }, "shop:2": { missing: true } } }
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
steps:
  - { at: 1m, setImage: { workload: shop, image: "shop:2" } }
