# A StatefulSet with the policy Parallel gets a bad image, and then the good one again.
# explain sts/kv: 2 of 2 desired pods are available
# explain sts/kv: because of a step: set the image of StatefulSet default/kv to app:x
version: 1
name: parallel-rollback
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
      podManagementPolicy: Parallel
steps:
- at: 2m
  setImage: {workload: kv, image: 'app:x'}
- at: 3m
  setImage: {workload: kv, image: 'app:1'}
