# A Job needs longer than its deadline.
# advice activeDeadlineSeconds
version: 1
name: job-deadline
duration: 5m
cluster: {nodes: [{count: 1}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: batch/v1, kind: Job, metadata: {name: load}, spec: {activeDeadlineSeconds: 60, template: {
          spec: {restartPolicy: Never, containers: [{name: main, image: 'app:1'}]}}}}}
behaviours: {load: {exitsAfter: 2m}}
