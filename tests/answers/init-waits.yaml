apiVersion: v1
kind: Pod
metadata: { name: app }
spec:
  initContainers:
    - name: wait
      image: busybox
      command: [sh, -c, "until nc -z db 5432; do sleep 1; done"]
  containers: [{ name: app, image: "shop/app:1" }]
