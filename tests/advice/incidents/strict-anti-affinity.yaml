# Each node has a pod that excludes the surge of a roll-out.
# advice strategy
# advice podAntiAffinity
version: 1
name: strict-anti-affinity
duration: 4m
cluster: {nodes: [{count: 3}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 3, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}],
            affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname,
                    labelSelector: {matchLabels: {app: web}}}]}}}}}}}
steps:
  - {at: 1m, setImage: {workload: web, image: 'app:2'}}
