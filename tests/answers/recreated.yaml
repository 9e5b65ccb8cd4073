version: 1
name: recreated
initial: running
duration: 2m
cluster: { nodes: [{ name: worker, count: 2 }] }
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        replicas: 2
        strategy: { type: Recreate }
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec:
            containers:
              - name: web
                image: web:1
                readinessProbe: { tcpSocket: { port: 80 } }
                lifecycle: { preStop: { sleep: { seconds: 5 } } }
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: web }
      spec: { selector: { app: web }, ports: [{ port: 80 }] }
traffic: [{ service: web, rate: 10/s }]
