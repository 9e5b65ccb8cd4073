# The scheduler's profile allows only a pool that the cluster lacks.
# warning deployment/search: no node matches the addedAffinity of its scheduler profile
# summary 2 pods Pending
version: 1
name: added-affinity
duration: 1m
cluster:
  nodes: [{ count: 2, labels: { pool: general } }]
  scheduler:
    config:
      apiVersion: kubescheduler.config.k8s.io/v1
      kind: KubeSchedulerConfiguration
      profiles:
        - pluginConfig:
            - name: NodeAffinity
              args:
                addedAffinity:
                  requiredDuringSchedulingIgnoredDuringExecution:
                    nodeSelectorTerms: [{ matchExpressions: [{ key: pool, operator: In, values: [batch] }] }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: search }
      spec:
        replicas: 2
        selector: { matchLabels: { app: search } }
        template:
          metadata: { labels: { app: search } }
          spec:
            containers: [{ name: main, image: "search:1" }]
