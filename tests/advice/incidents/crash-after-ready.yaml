# A new version crashes 20 s after its start, when the roll-out has replaced all pods.
# advice minReadySeconds
version: 1
name: crash-after-ready
duration: 5m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 4, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
behaviours: {web: {images: {'app:2': {exitsAfter: 20s, exitCode: 1}}}}
steps:
  - {at: 2m, setImage: {workload: web, image: 'app:2'}}
