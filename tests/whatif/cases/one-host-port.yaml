# The only node can't run two pods with this host port, so a rolling update would never finish.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: web:1
          ports: [{ containerPort: 80, hostPort: 80 }]
          readinessProbe: { tcpSocket: { port: 80 }, initialDelaySeconds: 10 }
