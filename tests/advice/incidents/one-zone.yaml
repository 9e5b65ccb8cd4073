# All pods prefer one zone, which fails.
# advice spread
version: 1
name: one-zone
duration: 5m
cluster: {nodes: [{count: 4, zones: [a, b]}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}],
            affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: {
                      matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [a]}]}}]}}}}}}}
faults:
  - {at: 1m, powerLoss: {zones: [a]}}
