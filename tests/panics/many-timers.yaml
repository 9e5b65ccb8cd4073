# Probes, hooks, pulls, exits and calls, with equal periods. tests/suite/convergence/instants.rs adds the faults.
version: 1
name: many-timers
duration: 80s
initial: running
cluster:
  nodes: [{ name: worker, count: 2 }]
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
workload:
  - copies: 2
    manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: "app-{copy}" }
      spec:
        replicas: 3
        selector: { matchLabels: { app: "app-{copy}" } }
        template:
          metadata: { labels: { app: "app-{copy}" } }
          spec:
            terminationGracePeriodSeconds: 5
            containers:
              - name: main
                image: app:1
                readinessProbe: { httpGet: { port: 80 }, periodSeconds: 1 }
                livenessProbe: { exec: { command: [check] }, periodSeconds: 2 }
                lifecycle: { preStop: { sleep: { seconds: 2 } } }
  - copies: 2
    manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: "app-{copy}" }
      spec: { selector: { app: "app-{copy}" }, ports: [{ port: 80 }] }
  - manifest:
      apiVersion: batch/v1
      kind: Job
      metadata: { name: batch }
      spec:
        completions: 10
        parallelism: 2
        template: { spec: { restartPolicy: OnFailure, containers: [{ name: main, image: busybox, command: [sleep, "2"] }] } }
behaviours:
  app-1: { calls: [{ host: app-2, keepAlive: 2, timeout: 1s }], serving: { concurrency: 2 } }
  app-2: { failures: { mtbf: 30s }, serviceTime: 200ms }
traffic: [{ service: app-1, rate: 2/s }]
steps:
  - { at: 5s, setImage: { workload: app-1, image: "app:2" }, mayFail: true }
  - { at: 15s, restart: { workload: app-2 }, mayFail: true }
faults: []
