# The NodePool will end the protected pods, but only after the run.
# summary UNSURE: the removal of default-1 (expired) waits for pod
# summary until 3660 s
version: 1
name: expiry-forced-later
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
          terminationGracePeriod: 1h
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
