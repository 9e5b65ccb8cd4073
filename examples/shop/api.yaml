# It calls the database. With one replica, it is down whenever its pod moves.
apiVersion: apps/v1
kind: Deployment
metadata: { name: api }
spec:
  replicas: 1
  selector: { matchLabels: { app: api } }
  template:
    metadata: { labels: { app: api } }
    spec:
      containers:
        - name: api
          image: registry.example/api:1
          ports: [{ containerPort: 8080 }]
          env: [{ name: DATABASE_HOST, value: database }]
          resources: { requests: { cpu: 500m, memory: 512Mi } }
          readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2 }
---
apiVersion: v1
kind: Service
metadata: { name: api }
spec: { selector: { app: api }, ports: [{ port: 80, targetPort: 8080 }] }
