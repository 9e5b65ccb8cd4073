# No simulated controller makes the pods of this workload.
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: { name: api }
spec:
  replicas: 1
  selector: { matchLabels: { app: api } }
  template:
    metadata: { labels: { app: api } }
    spec: { containers: [{ name: api, image: "api:1" }] }
---
apiVersion: v1
kind: Pod
metadata: { name: tool }
spec: { containers: [{ name: tool, image: "tool:1" }] }
