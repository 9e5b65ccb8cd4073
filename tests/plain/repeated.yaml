# The first pod fits on no node. The claim names its class with the old annotation.
apiVersion: v1
kind: Pod
metadata: { name: db }
spec:
  containers: [{ name: main, image: "db:1", resources: { requests: { cpu: 64 } } }]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data, annotations: { volume.beta.kubernetes.io/storage-class: fast } }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: db }
spec:
  containers: [{ name: main, image: "db:1" }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
