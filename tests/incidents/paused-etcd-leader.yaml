# The leader of etcd and one follower hang, so the third member gets no majority.
# explain etcd: etcd-3 no longer hears from etcd-1 and has asked for votes since
version: 1
name: paused-etcd-leader
duration: 2m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
  controlPlane: { etcd: 3 }
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 2
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
faults:
  - { at: 1m, pause: [etcd-1, etcd-2] }
