# The API is away for longer than the leader of an operator tries to renew its Lease.
# summary default/operator had no leader for
# summary Cause: kill of apiserver-1, apiserver-2
version: 1
name: operator-loses-lease
duration: 2m
initial: running
faults: [{at: 20s, for: 30s, kill: [apiserver-1, apiserver-2]}]
behaviours: {operator: {leaderElection: true}}
cluster:
  nodes: [{name: worker, count: 2}]
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: operator}
    spec:
      selector: {matchLabels: {app: operator}}
      template:
        metadata: {labels: {app: operator}}
        spec:
          containers: [{name: main, image: "operator:1"}]
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: agent}
    spec:
      selector: {matchLabels: {app: agent}}
      template:
        metadata: {labels: {app: agent}}
        spec:
          containers: [{name: main, image: "agent:1"}]
