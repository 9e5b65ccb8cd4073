# A short loss of the kubelets evicts healthy pods, which start slowly.
# advice tolerationSeconds
version: 1
name: short-outage-evicts
duration: 6m
cluster: {nodes: [{count: 4}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {replicas: 4, selector: {matchLabels: {
            app: db}}, template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: 'app:1', readinessProbe: {
                  httpGet: {path: /, port: 80}, periodSeconds: 2}}], tolerations: [{key: node.kubernetes.io/unreachable,
                operator: Exists, effect: NoExecute, tolerationSeconds: 5}]}}}}}
behaviours: {db: {readyAfter: 55s}}
faults:
  - {at: 2m, for: 70s, kubeletDown: {nodes: [worker-1]}}
