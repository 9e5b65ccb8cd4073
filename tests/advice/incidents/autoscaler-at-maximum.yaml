# The load needs more pods than the autoscaler may start.
# advice maxReplicas
version: 1
name: autoscaler-at-maximum
duration: 5m
cluster: {nodes: [{count: 3}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1',
                resources: {requests: {cpu: 200m}}}]}}}}}
  - {manifest: {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}}
  - {manifest: {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {scaleTargetRef: {
          apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 2, metrics: [{type: Resource, resource: {
              name: cpu, target: {type: Utilization, averageUtilization: 70}}}]}}}
behaviours: {web: {serviceTime: 200ms, serving: {concurrency: 1, queue: 3}}}
traffic:
  - {service: web, rate: 14/s, start: 1m}
