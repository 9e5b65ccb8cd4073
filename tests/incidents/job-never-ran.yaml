# A Job's pod fits nowhere. Its deadline passes.
# explain job/load: its pod never ran: 1 node lacks CPU (a pod requests cpu 3, and the largest node has 2)
# summary failed: DeadlineExceeded; its pod never ran
# silence attempt
version: 1
name: job-never-ran
duration: 4m
cluster:
  nodes:
  - name: worker
    count: 1
    capacity: {cpu: 2, memory: 8Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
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
          - name: main
            image: app:1
            resources:
              requests: {cpu: '3'}
          restartPolicy: Never
      activeDeadlineSeconds: 60
      suspend: false
behaviours:
  load:
    exitsAfter: {constant: 10s}
