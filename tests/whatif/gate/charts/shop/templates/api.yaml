apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-api
  labels: { helm.sh/chart: shop-{{ .Chart.Version }} }
spec:
  replicas: {{ .Values.replicas }}
  strategy: { type: {{ include "common.strategy" . }} }
  selector:
    matchLabels: { app: api }
  template:
    metadata:
      labels: { app: api }
    spec:
      dnsPolciy: ClusterFirst
      containers:
        - name: api
          image: api:{{ .Values.tag }}
          envFrom: [{ secretRef: { name: login } }]
---
apiVersion: {{ ternary "policy/v1" "policy/v1beta1" (.Capabilities.APIVersions.Has "policy/v1/PodDisruptionBudget") }}
kind: PodDisruptionBudget
metadata: { name: api }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: api }
