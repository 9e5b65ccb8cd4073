apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  selector: { app: web }
  ports: [{ port: 80 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector:
    matchLabels: { app: web }
  template:
    metadata:
      labels: { app: web }
    spec:
      priorityClassName: high
      nodeSelector: { pool: general }
      containers:
        - name: web
          image: web:1
          envFrom: [{ configMapRef: { name: settings } }]
          env:
            - { name: PASSWORD, value: planted-secret }
          resources:
            requests: { cpu: 250m, memory: 512Mi }
