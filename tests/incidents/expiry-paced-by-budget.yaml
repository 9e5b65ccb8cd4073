# The run ends while a PodDisruptionBudget lets the pods of an expired node go one by one.
# summary the drain of default-1 (expired) begins to wait
# silence BLOCKED
version: 1
name: expiry-paced-by-budget
duration: 5m
initial: running
behaviours: {web: {readyAfter: 30s}}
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
          requirements:
          - {key: node.kubernetes.io/instance-type, operator: In, values: [m5.large]}
          - {key: karpenter.sh/capacity-type, operator: In, values: [on-demand]}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 12
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers: [{name: main, image: "web:1", resources: {requests: {cpu: 100m}}, readinessProbe: {tcpSocket: {port: 80}}}]
- manifest:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: web}
    spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
