version: 1
name: cron
description: A CronJob misses its time, since no controller manager runs.
duration: 3m
initial: running
cluster:
  nodes: [{ name: worker, count: 1 }]
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
workload:
  - manifest:
      apiVersion: batch/v1
      kind: CronJob
      metadata: { name: backup }
      spec:
        schedule: "1 * * * *"
        jobTemplate:
          spec: { template: { spec: { restartPolicy: Never, containers: [{ name: backup, image: "backup:1" }] } } }
faults:
  - { at: 10s, kill: [controller-manager-1] }
