# Liveness probes wait in the queues of busy pods, and restart them.
# advice livenessProbe
# advice probes
version: 1
name: liveness-cascade
duration: 4m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {matchLabels: {
            app: api}}, template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main, image: 'app:1',
                livenessProbe: {httpGet: {path: /, port: 80}, periodSeconds: 3, failureThreshold: 2}, readinessProbe: {
                  tcpSocket: {port: 80}}}]}}}}}
  - {manifest: {apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: api}, ports: [{port: 80}]}}}
behaviours: {api: {readyAfter: 4s, serviceTime: 200ms, serving: {concurrency: 1, queue: 12}}}
traffic:
  - {service: api, rate: 7/s, start: 1m, timeout: 5s}
  - {service: api, rate: 6/s, start: 90s, end: 110s, timeout: 5s}
