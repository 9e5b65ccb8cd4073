# A quota leaves no room for the surge of a roll-out.
# advice hard.pods
version: 1
name: quota-blocks-surge
duration: 4m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: v1, kind: ResourceQuota, metadata: {name: pods}, spec: {hard: {pods: '3'}}}}
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 3, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
steps:
  - {at: 1m, setImage: {workload: web, image: 'app:2'}}
