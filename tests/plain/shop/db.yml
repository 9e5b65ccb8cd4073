apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: shop-data }
spec:
  replicas: 3
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      containers: [{ name: db, image: "postgres:18", env: [{ name: POSTGRES_HOST_AUTH_METHOD, value: trust }] }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: test-db, annotations: { helm.sh/hook: test } }
spec:
  containers: [{ name: test, image: busybox }]
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: backup, namespace: shop-data }
spec:
  schedule: "*/7 * * * *"
  jobTemplate:
    spec:
      template:
        spec: { restartPolicy: Never, containers: [{ name: dump, image: "shop/dump:1" }] }
