# A drain ends the only attempt of a Job.
# advice backoffLimit
# advice podFailurePolicy
version: 1
name: job-without-retries
duration: 6m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: batch/v1, kind: Job, metadata: {name: load}, spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never,
            containers: [{name: main, image: 'app:1'}], nodeSelector: {kubernetes.io/hostname: worker-1}}}}}}
behaviours: {load: {exitsAfter: 2m}}
steps:
  - {at: 1m, drain: worker-1}
  - {at: 2m, uncordon: worker-1}
