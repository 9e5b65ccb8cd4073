# A Deployment ends all pods before it starts new ones.
version: 1
name: recreate
duration: 3m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 3, strategy: {type: Recreate},
        selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main,
                image: 'app:1', readinessProbe: {httpGet: {path: /, port: 80}}}]}}}}}
behaviours: {web: {readyAfter: 15s}}
steps:
  - {at: 90s, setImage: {workload: web, image: 'app:2'}}
