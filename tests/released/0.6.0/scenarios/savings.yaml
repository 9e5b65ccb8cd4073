version: 1
name: shop
description: Eight half-empty nodes, of which a budget keeps four and an annotation two. The prices are invented.
duration: 10m
initial: running
cluster:
  controlPlane: {zones: [control-plane]}
  nodes:
  - {name: general, count: 8, zones: [a, b, c], instanceType: large}
cloud:
  shippedTypes: false
  joinDelay: {constant: 40s}
  instanceTypes:
  - {name: small, cpu: 2, memory: 8Gi, price: 0.1, spotPrice: 0.04}
  - {name: large, cpu: 8, memory: 32Gi, price: 0.4, spotPrice: 0.16}
autoscaling:
  clusterAutoscaler:
    groups:
      general: {min: 1, max: 12}
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api}
    spec:
      replicas: 4
      selector: {matchLabels: {app: api}}
      template:
        metadata:
          labels: {app: api}
        spec:
          containers:
          - name: api
            image: api:1
            resources: {requests: {cpu: 500m, memory: 1Gi}}
- manifest:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: api}
    spec: {selector: {matchLabels: {app: api}}, minAvailable: 4}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: worker}
    spec:
      replicas: 2
      selector: {matchLabels: {app: worker}}
      template:
        metadata:
          labels: {app: worker}
          annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}
        spec:
          containers:
          - name: worker
            image: worker:1
            resources: {requests: {cpu: 500m, memory: 1Gi}}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 8
      selector: {matchLabels: {app: web}}
      template:
        metadata:
          labels: {app: web}
        spec:
          containers:
          - name: web
            image: web:1
            resources: {requests: {cpu: 500m, memory: 1Gi}}
- manifest:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: web}
    spec: {selector: {matchLabels: {app: web}}, maxUnavailable: 1}
