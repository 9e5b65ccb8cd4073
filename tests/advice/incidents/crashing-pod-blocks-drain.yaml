# A budget protects pods that are not ready anyway.
# advice AlwaysAllow
version: 1
name: crashing-pod-blocks-drain
duration: 4m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {matchLabels: {
            app: api}}, template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main, image: 'app:1',
                readinessProbe: {httpGet: {path: /, port: 80}}}]}}}}}
  - {manifest: {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: api}, spec: {selector: {matchLabels: {
            app: api}}, minAvailable: 1}}}
behaviours: {api: {readyAfter: 1h}}
steps:
  - {at: 1m, drain: worker-1}
