apiVersion: v1
kind: Secret
metadata: { name: login }
immutable: true
stringData: { password: {{ randAlpha 16 | quote }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: { helm.sh/hook: pre-upgrade }
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - { name: migrate, image: "api:{{ .Values.tag }}", args: [migrate] }
