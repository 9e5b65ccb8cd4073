# A pod without a memory limit leaks, and its neighbours are evicted.
# A limit or a priority would only move the harm to that pod.
# advice capacity.memory
version: 1
name: noisy-neighbour
duration: 5m
cluster: {nodes: [{count: 1, capacity: {memory: 4Gi}}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: leaky}, spec: {replicas: 1, selector: {matchLabels: {
            app: leaky}}, template: {metadata: {labels: {app: leaky}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {requests: {memory: 3500Mi}}}]}}}}}
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: shop}, spec: {replicas: 2, selector: {matchLabels: {
            app: shop}}, template: {metadata: {labels: {app: shop}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
behaviours: {leaky: {memory: {leak: {from: 1Gi, growth: 10Mi, per: 1s}}}, shop: {memory: {constant: 400Mi}}}
