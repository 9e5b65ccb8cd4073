version: 1
name: zonal-members
description: Two members whose volumes tie them to their zones.
initial: running
duration: 12m
cluster: { nodes: [{ name: worker, count: 3, zones: [a, b, c] }] }
workload:
  - manifest:
      apiVersion: storage.k8s.io/v1
      kind: StorageClass
      metadata: { name: zonal }
      provisioner: disks.example.com
      volumeBindingMode: WaitForFirstConsumer
  - manifest:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: db }
      spec:
        replicas: 2
        serviceName: db
        selector: { matchLabels: { app: db } }
        template:
          metadata: { labels: { app: db } }
          spec: { containers: [{ name: db, image: db:1 }] }
        volumeClaimTemplates:
          - metadata: { name: data }
            spec: { accessModes: [ReadWriteOnce], storageClassName: zonal, resources: { requests: { storage: 1Gi } } }
