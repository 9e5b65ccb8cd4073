# The node of a StatefulSet loses power, and nothing confirms the end of its pod.
# advice out-of-service
version: 1
name: stateful-lost-node
duration: 9m
cluster: {nodes: [{count: 3}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {replicas: 3, serviceName: db, selector: {
          matchLabels: {app: db}}, template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
faults:
  - {at: 1m, powerLoss: {nodes: [worker-1]}}
