version: 1
name: node-loss
duration: 8m
initial: running
cluster: { nodes: [{ name: worker, count: 3 }], controlPlane: { etcd: 1, apiServers: 1 } }
workload: [{ file: k8s/web.yaml }]
behaviours: { web: { readyAfter: 5s } }
traffic: [{ service: web, rate: 2/s, timeout: 1s }]
faults: [{ at: 30s, powerLoss: { nodes: [worker-1] } }]
expectations: [{ atEnd: true, pods: { workload: web, state: ready, atLeast: 3 } }]
