# A new version needs 70 s to start, and its liveness probe kills it after 30 s.
# advice a startup probe
version: 1
name: liveness-kills-slow-start
duration: 6m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {matchLabels: {
            app: api}}, template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main, image: 'app:1',
                livenessProbe: {httpGet: {path: /, port: 80}}, readinessProbe: {httpGet: {path: /, port: 80}}}]}}}}}
behaviours: {api: {images: {'app:2': {readyAfter: 70s}}}}
steps:
  - {at: 1m, setImage: {workload: api, image: 'app:2'}}
