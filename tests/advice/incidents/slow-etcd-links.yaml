# The links between the members of etcd are slower than the election timeout.
# advice electionTimeout
version: 1
name: slow-etcd-links
duration: 3m
cluster: {nodes: [{count: 1}], controlPlane: {etcd: 3, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
faults:
  - {at: 1m, slowLink: {from: {components: [etcd-leader]}, latency: {constant: 1500ms}}}
