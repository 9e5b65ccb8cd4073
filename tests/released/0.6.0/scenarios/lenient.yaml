version: 1
name: lenient
description: Objects that a real API server refuses, and that this version accepted.
duration: 20s
cluster:
  nodes: [{ name: worker, count: 2, capacity: { cpu: 2, memory: 4Gi } }]
workload:
  - manifest:
      apiVersion: rbac.authorization.k8s.io/v1
      kind: Role
      metadata: { name: reader }
      rules: [{ apiGroups: [""], resources: [pods] }]
  - manifest: { apiVersion: v1, kind: ConfigMap, metadata: { name: settings }, data: { app/config.yaml: "a: 1" } }
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web, finalizers: [cleanup] }
      spec:
        replicas: 2
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec:
            dnsPolicy: None
            containers: [{ name: web, image: "web:1", terminationMessagePolicy: Logs, envFrom: [{ prefix: A }] }]
steps:
  - { at: 10s, scale: { workload: web, replicas: 3 } }
expectations:
  - { atEnd: true, pods: { workload: web, state: ready, atLeast: 3 } }
