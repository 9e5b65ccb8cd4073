# The cluster of .ci/cluster, on which the histories are simulated.
version: 1
name: same
duration: 10m
served: {}
cluster:
  nodes: [{ name: worker, count: 3, zones: [a, b, c], capacity: { cpu: 2, memory: 23Gi, extended: { example.com/default: 3 } } }]
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
  images: { defaultSize: 3M, registryLatency: 20ms }
faults: [{ at: 0s, imageMissing: "app:missing" }]
