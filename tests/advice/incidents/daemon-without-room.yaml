# The pods of a new DaemonSet find the nodes full.
# A higher priority would only take the room from other pods.
# advice cluster.nodes[0]
version: 1
name: daemon-without-room
duration: 4m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: batch}, spec: {replicas: 8, selector: {matchLabels: {
            app: batch}}, template: {metadata: {labels: {app: batch}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {requests: {cpu: '1'}}}]}}}}}
steps:
  - {at: 1m, apply: [{manifest: {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}, spec: {selector: {matchLabels: {
                app: agent}}, template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: main, image: 'app:1',
                    resources: {requests: {cpu: 500m}}}]}}}}}]}
