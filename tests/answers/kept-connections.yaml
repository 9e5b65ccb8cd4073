# web keeps its connections to db, so no request fails after the policy.
version: 1
name: kept-connections
duration: 2m
initial: running
cluster:
  nodes: [{ name: worker, count: 2 }]
workload:
  - manifest: { apiVersion: v1, kind: Pod, metadata: { name: web, labels: { app: web } },
      spec: { containers: [{ name: web, image: "web:1" }] } }
  - manifest: { apiVersion: v1, kind: Pod, metadata: { name: db, labels: { app: db } },
      spec: { containers: [{ name: db, image: "db:1" }] } }
  - manifest: { apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [{ port: 80 }] } }
  - manifest: { apiVersion: v1, kind: Service, metadata: { name: db }, spec: { selector: { app: db }, ports: [{ port: 80 }] } }
behaviours:
  web: { calls: [{ host: db, timeout: 1s, keepAlive: 4 }] }
traffic: [{ service: web, rate: 2/s }]
steps:
  - at: 60s
    apply:
      - manifest: { apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: { name: db },
          spec: { podSelector: { matchLabels: { app: db } }, policyTypes: [Ingress] } }
