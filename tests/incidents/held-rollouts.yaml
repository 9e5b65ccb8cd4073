# Settings of the workloads keep a new image from their pods.
# summary rollout of default/paused waits: the Deployment is paused (0 of 3 pods updated)
# explain deployment/paused: The rollout waits: the Deployment is paused
# explain sts/manual: only deleted pods are replaced (0 of 3 pods updated)
# explain sts/canary: partition 2 keeps the pods with lower ordinals (1 of 3 pods updated)
# explain ds/agent: only deleted pods are replaced (0 of 3 pods updated)
version: 1
name: held-rollouts
duration: 5m
cluster:
  nodes: [{ count: 3 }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: paused }
      spec:
        replicas: 3
        selector: { matchLabels: { app: paused } }
        template:
          metadata: { labels: { app: paused } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
  - manifest:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: manual }
      spec:
        replicas: 3
        updateStrategy: { type: OnDelete }
        selector: { matchLabels: { app: manual } }
        template:
          metadata: { labels: { app: manual } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
  - manifest:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: canary }
      spec:
        replicas: 3
        updateStrategy: { rollingUpdate: { partition: 2 } }
        selector: { matchLabels: { app: canary } }
        template:
          metadata: { labels: { app: canary } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
  - manifest:
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: { name: agent }
      spec:
        updateStrategy: { type: OnDelete }
        selector: { matchLabels: { app: agent } }
        template:
          metadata: { labels: { app: agent } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
steps:
  - { at: 90s, patch: { kind: Deployment, name: paused, fields: { spec: { paused: true } } } }
  - { at: 2m, setImage: { workload: paused, image: "shop:2" } }
  - { at: 2m, setImage: { workload: manual, image: "shop:2" } }
  - { at: 2m, setImage: { workload: canary, image: "shop:2" } }
  - { at: 2m, setImage: { workload: agent, image: "shop:2" } }
