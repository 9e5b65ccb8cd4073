version: 1
name: broken-nodes
duration: 1m
cluster: { nodes: [{ name: worker, count: 1 }], controlPlane: { etcd: 1, apiServers: 1 } }
workloadAt: 5s
workload: [{ file: web.yaml }]
traffic: [{ service: web, rate: 2/s, timeout: 1s, start: 15s }]
steps: [{ at: 35s, scale: { workload: web, replicas: 2 } }]
faults:
  - { at: 20s, for: 5s, routeLoss: { nodes: [worker-1] } }
  - { at: 30s, for: 10s, mountFailure: { "on": { nodes: [worker-1] } } }
  - { at: 45s, for: 5s, kubeProxyStall: { nodes: [worker-1] } }
expectations: [{ atEnd: true, pods: { workload: web, state: ready, atLeast: 3 } }]
