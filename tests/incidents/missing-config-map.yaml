# A volume needs a ConfigMap that does not exist.
# summary MountVolume.SetUp failed for volume "settings" : configmap "absent" not found
# explain deployment/shop: MountVolume.SetUp failed for volume "settings" : configmap "absent" not found
version: 1
name: missing-config-map
duration: 4m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 2
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
            volumes: [{ name: tmp, emptyDir: {} }, { name: settings, configMap: { name: absent } }]
strictReferences: true
