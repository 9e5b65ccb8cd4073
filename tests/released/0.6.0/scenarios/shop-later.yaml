apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: web }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web }
  minReplicas: 3
  maxReplicas: 4
---
apiVersion: v1
kind: Pod
metadata: { name: cache }
spec:
  nodeName: worker-3
  containers: [{ name: cache, image: "cache:1" }]
---
apiVersion: v1
kind: Pod
metadata: { name: large }
spec:
  containers: [{ name: large, image: "large:1", resources: { requests: { cpu: "8" } } }]
---
apiVersion: batch/v1
kind: Job
metadata: { name: import }
spec:
  backoffLimit: 0
  template:
    spec: { restartPolicy: Never, containers: [{ name: import, image: "import:1" }] }
