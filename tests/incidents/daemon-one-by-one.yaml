# A DaemonSet is updated after its pods count as available.
# silence at once
version: 1
name: daemon-one-by-one
duration: 4m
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
    kind: DaemonSet
    metadata: {name: gate}
    spec:
      selector:
        matchLabels: {app: gate}
      template:
        metadata:
          labels: {app: gate}
        spec:
          containers:
          - name: main
            image: app:1
            readinessProbe:
              httpGet: {path: /, port: 80}
              periodSeconds: 5
            lifecycle:
              preStop:
                sleep: {seconds: 5}
      minReadySeconds: 10
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: gate}
    spec:
      selector: {app: gate}
      ports:
      - {port: 80}
behaviours:
  gate:
    readyAfter: {constant: 20s}
steps:
- at: 90s
  setImage: {workload: gate, image: 'app:2'}
