# A low CPU limit makes requests slow.
# advice resources.limits.cpu
version: 1
name: cpu-limit-throttles
duration: 2m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {matchLabels: {
            app: api}}, template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {requests: {cpu: 100m}, limits: {cpu: 100m}}}]}}}}}
  - {manifest: {apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: api}, ports: [{port: 80}]}}}
behaviours: {api: {serviceTime: 20ms, serving: {}}}
traffic:
  - {service: api, rate: 12/s, start: 1m}
