# Values that begin with YK must be saved, because the names or the sizes of objects depend on them.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: web:1
          args: [--api-token=YKargument]
          env: [{ name: DB_PASSWORD, value: YKvariable }, { name: DB_URL, value: "http://ada:YKaddress@web" }]
          envFrom: [{ secretRef: { name: web } }, { configMapRef: { name: web } }]
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [{ port: 80 }] } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: web }, stringData: { KEY: ZQsecret } }
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: web }, data: { SMTP_PASSWORD: YKsetting } }
