# Plain manifests. Three nodes of 4 CPUs have no room for a seventh pod of web.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 6
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - { name: web, image: "web:1", resources: { requests: { cpu: 1500m } } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: report }
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          nodeSelector: { topology.kubernetes.io/zone: c }
          containers: [{ name: report, image: "report:1" }]
