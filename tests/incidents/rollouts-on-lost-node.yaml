# Two rollouts wait for the end of a pod on a lost node.
# explain ds/agent: The rollout has not finished
# explain ds/agent: still Terminating: its node is lost
# explain deployment/shop: still Terminating: its node is lost
version: 1
name: rollouts-on-lost-node
duration: 5m
cluster:
  nodes: [{ count: 3 }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: { name: agent }
      spec:
        selector: { matchLabels: { app: agent } }
        template:
          metadata: { labels: { app: agent } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 3
        strategy: { type: Recreate }
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
faults:
  - { at: 1m, powerLoss: { nodes: [worker-1] } }
steps:
  - { at: 2m, setImage: { workload: agent, image: "shop:2" } }
  - { at: 2m, setImage: { workload: shop, image: "shop:2" } }
