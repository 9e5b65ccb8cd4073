# New agents on all nodes list all pods at once, and the API server runs out of memory.
# advice scope
# advice from
# advice maxSurge
version: 1
name: agents-list-all-pods
duration: 3m
initial: running
cluster:
  nodes: [{count: 12}]
  controlPlane: {etcd: 1, apiServers: 1, cores: 4, memory: 6Gi}
  stored: [{resource: pods, count: 30000, size: 10k}]
behaviours: {agent: {apiUser: admin, api: [{watch: pods, from: etcd}]}}
workload:
  - {manifest: {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}, spec: {selector: {matchLabels: {app: agent}},
        updateStrategy: {rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}},
        template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: main, image: 'agent:1'}]}}}}}
steps:
  - {at: 20s, restart: {workload: agent}}
