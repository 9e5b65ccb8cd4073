apiVersion: v1
kind: Service
metadata: { name: web, labels: { team: shop } }
spec: { type: LoadBalancer, selector: { app: web }, ports: [{ port: 80 }] }
