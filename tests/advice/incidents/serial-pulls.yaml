# A large image holds up the pull of a small one.
# advice serializeImagePulls
version: 1
name: serial-pulls
duration: 5m
cluster: {nodes: [{count: 1}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}, images: {list: {
      'model:1': {size: 12G}}}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: model}, spec: {replicas: 1, selector: {matchLabels: {
            app: model}}, template: {metadata: {labels: {app: model}}, spec: {containers: [{name: main, image: 'model:1'}]}}}}}
steps:
  - {at: 35s, apply: [{manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {
              matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main,
                    image: 'app:1'}]}}}}}]}
