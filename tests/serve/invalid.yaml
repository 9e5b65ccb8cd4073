# One object on each line. kube-apiserver 1.34.3 refuses each of them, for the field in its comment.
---
{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: x, env: [{name: A, valueFrom: {fieldRef: {fieldPath: status.podIp}}}]}]}} # spec.containers[0].env[0].valueFrom.fieldRef.fieldPath
---
{apiVersion: v1, kind: Pod, metadata: {name: b}, spec: {containers: [{name: a, image: x, envFrom: [{prefix: A}]}]}} # spec.containers[0].envFrom
---
{apiVersion: v1, kind: Pod, metadata: {name: c}, spec: {containers: [{name: a, image: x, terminationMessagePolicy: Logs}]}} # spec.containers[0].terminationMessagePolicy
---
{apiVersion: v1, kind: Pod, metadata: {name: d}, spec: {volumes: [{name: v, hostPath: {}}], containers: [{name: a, image: x}]}} # spec.volumes[0].hostPath.path
---
{apiVersion: batch/v1, kind: Job, metadata: {name: e}, spec: {template: {spec: {restartPolicy: Never, dnsPolicy: None, containers: [{name: a, image: x}]}}}} # spec.template.spec.dnsConfig
---
{apiVersion: batch/v1, kind: Job, metadata: {name: f}, spec: {template: {spec: {restartPolicy: Never, securityContext: {runAsUser: -1}, containers: [{name: a, image: x}]}}}} # spec.template.spec.securityContext.runAsUser
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: g, finalizers: [cleanup]}, spec: {selector: {matchLabels: {app: g}}, template: {metadata: {labels: {app: g}}, spec: {containers: [{name: a, image: x}]}}}} # metadata.finalizers[0]
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: h}, spec: {selector: {matchExpressions: [{key: tier, operator: NotIn}]}, template: {metadata: {labels: {app: h}}, spec: {containers: [{name: a, image: x}]}}}} # spec.selector.matchExpressions[0].values
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: i}, data: {app/config.yaml: a}} # data["app/config.yaml"]
---
{apiVersion: v1, kind: Secret, metadata: {name: j}, type: kubernetes.io/tls, stringData: {tls.crt: a}} # data["tls.key"]
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: k}, spec: {rules: [{http: {paths: [{path: api, pathType: Prefix, backend: {service: {name: s, port: {number: 80}}}}]}}]}} # spec.rules[0].http.paths[0].path
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: l}, rules: [{apiGroups: [""], resources: [pods]}]} # rules[0].verbs
---
{apiVersion: v1, kind: Ingress, metadata: {name: m}, spec: {defaultBackend: {service: {name: s, port: {number: 80}}}}} # apiVersion
