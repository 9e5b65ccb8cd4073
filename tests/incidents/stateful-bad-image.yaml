# A StatefulSet gets a bad image. To delete the pod would not help.
# explain sts/kv: 1 pod without image: app:x
# silence earlier template
version: 1
name: stateful-bad-image
duration: 6m
cluster:
  nodes:
  - name: worker
    count: 3
    capacity: {cpu: 4, memory: 16Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
  images:
    list:
      app:x: {missing: true}
workloadAt: 30s
workload:
- manifest:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: kv}
    spec:
      replicas: 2
      serviceName: kv
      selector:
        matchLabels: {app: kv}
      template:
        metadata:
          labels: {app: kv}
        spec:
          containers:
          - {name: main, image: 'app:1'}
steps:
- at: 2m
  setImage: {workload: kv, image: 'app:x'}
