apiVersion: apps/v1
kind: Deployment
metadata: { annotations: {}, name: blog }
spec:
  replicas: 2
  selector: { matchLabels: { app: blog } }
  template:
    metadata: { labels: { app: blog } }
    spec:
      containers: [{ name: main, image: "blog:1", env: [] }]
---
apiVersion: v1
kind: Service
metadata: { name: blog }
spec: { selector: { app: blog }, ports: [{ port: 80 }] }
