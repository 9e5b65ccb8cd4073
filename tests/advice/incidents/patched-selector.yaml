# A patch gives the pods a selector that no node has.
# advice nodeSelector
version: 1
name: patched-selector
duration: 4m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, strategy: {type: Recreate},
        selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main,
                image: 'app:1'}]}}}}}
steps:
  - {at: 1m, patch: {kind: Deployment, name: web, fields: {spec: {template: {spec: {nodeSelector: {pool: gone}}}}}}}
