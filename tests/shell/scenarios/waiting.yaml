version: 1
name: waiting
description: An init container, a probe and a script wait for a Service that comes late. A Job fails without it.
duration: 4m
cluster: { nodes: [{ count: 2 }] }
workload:
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: db, labels: { app: db } }
      spec: { containers: [{ name: db, image: redis }] }
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: init }
      spec:
        initContainers: [{ name: wait, image: busybox, args: [sh, -c, "until nc -z db 6379; do sleep 2; done"] }]
        containers: [{ name: app, image: app }]
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: probe }
      spec: { containers: [{ name: app, image: app, readinessProbe: { exec: { command: [nc, -z, db, "6379"] } } }] }
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: script }
      spec:
        containers:
          - name: app
            image: app
            command: [sh, -c, "until nslookup db; do sleep 1; done; exec app"]
            readinessProbe: { tcpSocket: { port: 80 } }
  - manifest:
      apiVersion: batch/v1
      kind: Job
      metadata: { name: call }
      spec:
        backoffLimit: 0
        template: { spec: { restartPolicy: Never, containers: [{ name: call, image: busybox, args: [wget, db] }] } }
steps:
  - at: 2m
    apply:
      - manifest:
          apiVersion: v1
          kind: Service
          metadata: { name: db }
          spec: { selector: { app: db }, ports: [{ port: 6379 }] }
expectations:
  - { always: { from: 1m, until: 2m }, pods: { workload: init, atMost: 0 } }
  - { always: { from: 1m, until: 2m }, pods: { workload: probe, atMost: 0 } }
  - { always: { from: 1m, until: 2m }, pods: { workload: script, atMost: 0 } }
  - { by: 3m, pods: { workload: init, atLeast: 1 } }
  - { by: 3m, pods: { workload: probe, atLeast: 1 } }
  - { by: 3m, pods: { workload: script, atLeast: 1 } }
  - { by: 1m, pods: { workload: call, state: failed, atLeast: 1 } }
