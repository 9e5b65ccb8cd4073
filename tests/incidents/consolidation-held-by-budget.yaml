# The budget allows one eviction, so the consolidation begins. The replacement never gets ready, so the second pod stays.
# summary BLOCKED
# summary (underutilized) does not end
version: 1
name: consolidation-held-by-budget
duration: 10m
initial: running
cluster:
  nodes: [{name: default, count: 1, zones: [a], instanceType: m5.xlarge, labels: {karpenter.sh/nodepool: default}}]
autoscaling: {karpenter: {}}
behaviours: {web: {readyAfter: 1h}}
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
          - {key: node.kubernetes.io/instance-type, operator: In, values: [m5.large, m5.xlarge]}
          - {key: karpenter.sh/capacity-type, operator: In, values: [on-demand]}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 2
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
