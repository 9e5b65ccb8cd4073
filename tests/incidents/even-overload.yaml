# Clients keep their connections, and have some to each of the overloaded pods.
# summary its pods were overloaded
# silence keep their connections
version: 1
name: even-overload
duration: 90s
cluster:
  nodes:
  - name: worker
    count: 3
    capacity: {cpu: 4, memory: 16Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
workloadAt: 30s
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: rpc}
    spec:
      replicas: 1
      selector:
        matchLabels: {app: rpc}
      template:
        metadata:
          labels: {app: rpc}
        spec:
          containers:
          - {name: main, image: 'app:1'}
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: rpc}
    spec:
      selector: {app: rpc}
      ports:
      - {port: 80}
behaviours:
  rpc:
    serviceTime: {constant: 50ms}
    serving: {concurrency: 1, queue: 5}
traffic:
- {service: rpc, rate: 60/s, keepAlive: 10, start: 1m}
steps:
- at: 45s
  scale: {workload: rpc, replicas: 2}
