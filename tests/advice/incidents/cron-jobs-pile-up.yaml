# The Jobs of a CronJob hang, and take the room of a Deployment.
# advice concurrencyPolicy
version: 1
name: cron-jobs-pile-up
duration: 9m
cluster: {nodes: [{count: 1}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: batch/v1, kind: CronJob, metadata: {name: sync}, spec: {schedule: '* * * * *', jobTemplate: {
          spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: 'app:1', resources: {requests: {
                        cpu: '1'}}}]}}}}}}}
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {requests: {cpu: '1'}}}]}}}}}
behaviours: {sync: {exitsAfter: 1h}}
steps:
  - {at: 5m, scale: {workload: web, replicas: 3}}
