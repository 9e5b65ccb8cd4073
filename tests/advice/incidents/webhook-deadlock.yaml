# The only pod of a webhook is drained, and the webhook must admit its successor.
# advice failurePolicy
# advice namespaceSelector
version: 1
name: webhook-deadlock
duration: 4m
cluster: {nodes: [{count: 3}], controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
workloadAt: 30s
workload:
  - {manifest: {apiVersion: v1, kind: Namespace, metadata: {name: policy}}}
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: guard, namespace: policy}, spec: {replicas: 1,
        selector: {matchLabels: {app: guard}}, template: {metadata: {labels: {app: guard}}, spec: {containers: [{name: main,
                image: 'app:1'}], affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100,
                    preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [worker-1]}]}}]}}}}}}}
  - {manifest: {apiVersion: v1, kind: Service, metadata: {name: guard, namespace: policy}, spec: {selector: {app: guard},
        ports: [{port: 80}]}}}
  - {manifest: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 3, selector: {matchLabels: {
            app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: 'app:1'}]}}}}}
steps:
  - {at: 1m, apply: [{manifest: {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {
            name: guard}, webhooks: [{name: guard.example.com, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {
                service: {name: guard, namespace: policy, port: 80}}, rules: [{apiGroups: [''], apiVersions: [v1], operations: [
                    CREATE], resources: [pods]}]}]}}]}
  - {at: 2m, drain: worker-1}
