version: 1
name: files
description: A sidecar writes a page after a minute, nginx serves it, and a client ends when it has read it.
duration: 3m
cluster: { nodes: [{ count: 2 }] }
workload:
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: web, labels: { app: web } }
      spec:
        volumes: [{ name: pages, emptyDir: {} }]
        containers:
          - { name: web, image: nginx, volumeMounts: [{ name: pages, mountPath: /usr/share/nginx/html }] }
          - name: writer
            image: busybox
            args: [sh, -c, "sleep 60; echo open > /out/sign; sleep 999"]
            volumeMounts: [{ name: pages, mountPath: /out }]
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: web }
      spec: { selector: { app: web }, ports: [{ port: 80 }] }
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: client }
      spec:
        restartPolicy: Never
        containers: [{ name: client, image: busybox, args: [sh, -c, "until wget -qO- web/sign | grep open; do sleep 1; done"] }]
expectations:
  - { always: { from: 30s, until: 1m }, pods: { workload: client, state: succeeded, atMost: 0 } }
  - { by: 2m, pods: { workload: client, state: succeeded, atLeast: 1 } }
