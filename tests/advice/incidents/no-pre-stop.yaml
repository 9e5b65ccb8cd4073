# Pods end before the proxies stop sending to them.
# advice preStop sleep
version: 1
name: no-pre-stop
duration: 2m
cluster: {nodes: [{count: 3}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 4, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1',
                readinessProbe: {httpGet: {path: /, port: 80}}}]}}}}}
  - {manifest: {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}}
traffic:
  - {service: web, rate: 60/s, start: 1m}
steps:
  - {at: 70s, restart: {workload: web}}
