# A node expires, and its pods forbid their eviction.
# summary BLOCKED: the removal of default-1 (expired) does not end
# summary has the annotation karpenter.sh/do-not-disrupt
version: 1
name: expiry-held-by-annotation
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
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}, annotations: {karpenter.sh/do-not-disrupt: "true"}}
        spec:
          containers: [{name: main, image: "web:1", resources: {requests: {cpu: 100m}}}]
