# The manifests behind objects of tiny-dump.yaml and stored.yaml.
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { type: LoadBalancer, clusterIP: 10.96.0.10, selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      hostIPC: false
      containers:
        - name: db
          image: db:1
          args: []
          env: [{ name: EXTRA, value: "" }]
          readinessProbe: { tcpSocket: { port: 80 }, initialDelaySeconds: 0 }
          volumeMounts: [{ name: data, mountPath: /data, readOnly: false, subPath: "" }]
      volumes: [{ name: info, downwardAPI: { items: [{ path: a, fieldRef: { fieldPath: metadata.name } }] } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
