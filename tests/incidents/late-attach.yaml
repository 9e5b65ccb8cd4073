# A drained pod takes 70 s to stop. Its successor waits for the volume.
# summary s for its volume: Multi-Attach error
# explain deployment/wiki: s for its volume: Multi-Attach error
version: 1
name: late-attach
duration: 6m
cluster:
  nodes:
  - name: worker
    count: 3
    capacity: {cpu: 4, memory: 16Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
workloadAt: 30s
workload:
- manifest:
    apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: ssd}
    provisioner: disk.example
    volumeBindingMode: WaitForFirstConsumer
- manifest:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: files}
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: ssd
      resources:
        requests: {storage: 1Gi}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: wiki}
    spec:
      replicas: 1
      selector:
        matchLabels: {app: wiki}
      template:
        metadata:
          labels: {app: wiki}
        spec:
          containers:
          - name: main
            image: app:1
            volumeMounts:
            - {name: f, mountPath: /f}
          volumes:
          - name: f
            persistentVolumeClaim: {claimName: files}
          affinity:
            nodeAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                preference:
                  matchExpressions:
                  - key: kubernetes.io/hostname
                    operator: In
                    values: [worker-1]
          terminationGracePeriodSeconds: 70
behaviours:
  wiki:
    stopsAfter: {constant: 5m}
steps:
- {at: 2m, drain: worker-1}
