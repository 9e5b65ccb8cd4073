# A DaemonSet is updated before its pods count as available.
# explain ds/gate: all 3 pods went at once, because none was available yet under minReadySeconds 90
# explain ds/gate: ready, but not yet counted as available (minReadySeconds 90)
# summary all 3 pods went at once
version: 1
name: daemon-all-at-once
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
      minReadySeconds: 90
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
traffic:
- {service: gate, rate: 10/s, start: 70s}
steps:
- at: 90s
  setImage: {workload: gate, image: 'app:2'}
