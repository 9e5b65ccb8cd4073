# A node group may not grow.
# advice groups.worker.max
version: 1
name: group-at-maximum
duration: 7m
cluster: {nodes: [{count: 2, instanceType: m5.large}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {requests: {cpu: '1'}}}]}}}}}
autoscaling: {clusterAutoscaler: {groups: {worker: {min: 2, max: 2}}}}
steps:
  - {at: 1m, scale: {workload: web, replicas: 4}}
