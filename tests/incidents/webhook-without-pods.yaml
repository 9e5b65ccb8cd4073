# A webhook with failurePolicy Fail loses its pods. Then a workload grows.
# summary can't be called: its Service
version: 1
name: webhook-without-pods
duration: 5m
cluster:
  nodes:
  - name: worker
    count: 3
    capacity: {cpu: 4, memory: 16Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
workloadAt: 30s
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: guard}
    spec:
      replicas: 1
      selector:
        matchLabels: {app: guard}
      template:
        metadata:
          labels: {app: guard}
        spec:
          containers:
          - {name: main, image: 'app:1'}
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: guard}
    spec:
      selector: {app: guard}
      ports:
      - {port: 80}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api}
    spec:
      replicas: 2
      selector:
        matchLabels: {app: api}
      template:
        metadata:
          labels: {app: api}
        spec:
          containers:
          - {name: main, image: 'app:1'}
steps:
- at: 1m
  apply:
  - manifest:
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingWebhookConfiguration
      metadata: {name: guard}
      webhooks:
      - name: guard.example.com
        admissionReviewVersions: [v1]
        sideEffects: None
        failurePolicy: Fail
        clientConfig:
          service: {name: guard, namespace: default, port: 80}
        rules:
        - apiGroups: ['']
          apiVersions: [v1]
          operations: [CREATE]
          resources: [pods]
- at: 2m
  scale: {workload: guard, replicas: 0}
- at: 3m
  scale: {workload: api, replicas: 4}
