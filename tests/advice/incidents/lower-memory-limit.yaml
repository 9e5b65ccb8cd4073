# A step lowers a memory limit below the usage.
# advice resources.limits.memory
version: 1
name: lower-memory-limit
duration: 5m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {matchLabels: {
            app: api}}, template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {limits: {memory: 512Mi}}}]}}}}}
behaviours: {api: {memory: {constant: 300Mi}}}
steps:
  - {at: 1m, apply: [{manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {
              matchLabels: {app: api}}, template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main,
                    image: 'app:1', resources: {limits: {memory: 128Mi}}}]}}}}}]}
