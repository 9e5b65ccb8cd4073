# The API server is gone for 20 s, and both leaders exit.
# advice leaseDuration
# advice apiServers
version: 1
name: short-api-outage
duration: 3m
cluster: {nodes: [{count: 1}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
faults:
  - {at: 1m, for: 20s, kill: [apiserver-1]}
