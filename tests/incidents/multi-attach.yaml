# The new pod of a roll-out needs the volume that the old one uses on another node.
# explain deployment/shop: Multi-Attach error
# summary Multi-Attach error
version: 1
name: multi-attach
duration: 5m
cluster:
  nodes: [{ count: 2, zones: [a], capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: storage.k8s.io/v1
      kind: StorageClass
      metadata: { name: disks }
      provisioner: disks.example.com
      volumeBindingMode: WaitForFirstConsumer
  - manifest:
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec: { storageClassName: disks, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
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
            containers: [{ name: main, image: "shop:1", resources: { requests: { cpu: 3 } } }]
            volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
steps:
  - { at: 2m, setImage: { workload: shop, image: "shop:2" } }
