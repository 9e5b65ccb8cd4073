# A webhook that may be ignored stops answering, and holds each new pod for 30 s.
# advice timeoutSeconds
version: 1
name: slow-webhook
duration: 6m
cluster: {nodes: [{count: 2}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: guard}, spec: {replicas: 1, selector: {matchLabels: {
            app: guard}}, template: {metadata: {labels: {app: guard}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
  - {manifest: {apiVersion: v1, kind: Service, metadata: {name: guard}, spec: {selector: {app: guard}, ports: [{port: 80}]}}}
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
webhooks:
  - {name: guard.example.com, answersAfter: 5m}
steps:
  - {at: 1m, apply: [{manifest: {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {
            name: guard}, webhooks: [{name: guard.example.com, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {
                service: {name: guard, namespace: default, port: 80}}, rules: [{apiGroups: [''], apiVersions: [v1],
                  operations: [CREATE], resources: [pods]}], failurePolicy: Ignore, timeoutSeconds: 30}]}}]}
  - {at: 90s, scale: {workload: web, replicas: 12}}
