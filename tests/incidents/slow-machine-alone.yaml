# Requests of a single client time out because the machine is slow.
# summary failed because of slow machine
# silence overloaded
version: 1
name: slow-machine-alone
duration: 2m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 1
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
  shop: { serviceTime: { constant: 900ms }, serving: { concurrency: 100 } }
traffic:
  - { service: shop, clients: 1, thinkTime: 10ms, start: 30s, timeout: 1s }
faults:
  - { at: 60s, for: 500ms, slowMachine: { on: { nodes: [worker-1, worker-2] }, cpu: 1% } }
