# A pod on each node, behind a Service.
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: agent }
spec:
  selector: { matchLabels: { app: agent } }
  template:
    metadata: { labels: { app: agent } }
    spec: { containers: [{ name: agent, image: "agent:1" }] }
---
apiVersion: v1
kind: Service
metadata: { name: agent }
spec: { selector: { app: agent }, ports: [{ port: 80 }] }
