# The registry is down while containers restart.
# advice imagePullPolicy
version: 1
name: always-pull
duration: 5m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1',
                imagePullPolicy: Always}]}}}}}
faults:
  - {at: 1m, registryDown: true}
  - {at: 2m, containerCrash: {workload: web, count: 2}}
