# A Job's image is missing. Its deadline passes.
# summary its pod never ran: app:1 can't be pulled
version: 1
name: job-without-image
duration: 4m
cluster:
  nodes:
  - name: worker
    count: 1
    capacity: {cpu: 2, memory: 8Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
  images:
    list:
      app:1: {missing: true}
workloadAt: 30s
workload:
- manifest:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: load}
    spec:
      template:
        metadata:
          labels: {app: load}
        spec:
          containers:
          - {name: main, image: 'app:1'}
          restartPolicy: Never
      activeDeadlineSeconds: 60
      suspend: false
behaviours:
  load:
    exitsAfter: {constant: 10s}
