# A node expires, and a PodDisruptionBudget keeps its only pod.
# summary BLOCKED: the removal of default-1 (expired) does not end
# summary PodDisruptionBudget default/web needs 1 of 1 replicas
# summary must leave default-1
# silence has no room
version: 1
name: expiry-held-by-budget
duration: 5m
initial: running
cluster:
  nodes: [{name: default, count: 1, zones: [a], instanceType: m5.large, labels: {karpenter.sh/nodepool: default}}]
autoscaling: {karpenter: {expireAfter: {default-1: 1m}}}
workload:
- manifest:
    apiVersion: karpenter.sh/v1
    kind: NodePool
    metadata: {name: default}
    spec:
      template:
        spec:
          nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: default}
          requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [m5.large]}]
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers: [{name: main, image: "web:1", resources: {requests: {cpu: 100m}}}]
- manifest:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: web}
    spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
