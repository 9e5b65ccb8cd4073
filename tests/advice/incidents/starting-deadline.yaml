# The controller manager is down for longer than the starting deadline of a CronJob.
# advice startingDeadlineSeconds
version: 1
name: starting-deadline
duration: 8m
cluster: {nodes: [{count: 1}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: batch/v1, kind: CronJob, metadata: {name: backup}, spec: {schedule: 5 * * * *, startingDeadlineSeconds: 20,
        jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: 'app:1'}]}}}}}}}
behaviours: {backup: {exitsAfter: 5s}}
faults:
  - {at: 4m, for: 100s, kill: [apiserver-1]}
