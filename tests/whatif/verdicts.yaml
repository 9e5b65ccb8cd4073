# Changes of cases/cluster.yaml, or of the cluster `in`, with their right verdicts (model-labelled).
# `container`, `pod` and `spec` set fields in the manifest of shop/web, and `objects` are further
# manifests. All of them are applied before the changes in `ask`. `says`: facts of the gravest
# finding. `also`: facts anywhere in the answer. `never`: texts that the answer must not have.

# Fields.
- { container: {}, verdict: noHarmFound, also: ["nothing changes"] }
- { container: { terminationMessagePolicy: FallbackToLogsOnError }, verdict: noHarmFound, also: ["3 pods replaced"] }
- { container: { env: [{ name: A, value: b }] }, verdict: noHarmFound, also: ["work with their changed settings"] }
- { container: { command: [/bin/false] }, until: 2m, verdict: blocked }
- { container: { command: [/bin/web] }, verdict: unsure, says: ["containers[web].command"] }
- { container: { command: [sh, -c, "sleep 500; exit 1"] }, verdict: harm, says: [with code 1] }
- { container: { command: [sleep, infinity] }, verdict: unsure, says: ["containers[web].command", starts no server] }
- { container: { livenessProbe: { exec: { command: ["false"] }, initialDelaySeconds: 900 } }, verdict: harm, says: [fails its liveness probe] }
- { pod: { initContainers: [{ name: wait, image: busybox, command: [sleep, "5"] }] }, verdict: noHarmFound }
- { pod: { initContainers: [{ name: wait, image: busybox, command: ["false"] }] }, until: 2m, verdict: blocked }
- objects: [{ apiVersion: batch/v1, kind: CronJob, metadata: { name: report }, spec: { schedule: "0 0 1 1 *", jobTemplate: { spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: a, command: [sh, -c, "sleep 900; exit 2"] }] } } } } } }]
  verdict: harm
  says: [with code 2]
- objects: [{ apiVersion: batch/v1, kind: Job, metadata: { name: greet }, spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: a, command: [echo, hi] }] } } } }]
  verdict: noHarmFound
- { container: { command: [/bin/web] }, ask: "--accept field.command:Deployment", verdict: noHarmFound, also: ["from field.command:Deployment/shop/web (--accept)"] }
- { container: { command: [/bin/web], args: [x] }, ask: "--accept field.command:Deployment", verdict: unsure, says: [args] }
- { container: { readinessProbe: { httpGet: { path: /redy, port: http } } }, verdict: unsure, says: [readinessProbe.httpGet] }
- { container: { securityContext: { runAsNonRoot: true } }, verdict: unsure, says: [runAsNonRoot] }
- { container: { image: "web:2" }, verdict: noHarmFound, also: ["each new image exists"] }
- { pod: { initContainers: [{ name: wait, image: "wait:1" }] }, verdict: unsure, says: ["initContainers[wait]"] }
- { container: { resources: { requests: { memory: 16Mi }, limits: { memory: 16Mi } } }, verdict: unsure, says: [requested 128Mi] }
- { container: { resources: { limits: { memory: 512Mi } } }, verdict: noHarmFound, also: [no more than their new limits] }
- { spec: { template: { metadata: { labels: { app: web }, finalizers: [a.io/b] }, spec: { containers: [{ name: web, image: "web:1", ports: [{ name: http, containerPort: 8080 }], lifecycle: { preStop: { sleep: { seconds: 5 } } } }] } } }, verdict: unsure, also: [metadata.finalizers] }
- { pod: { nodeName: n9 }, until: 2m, verdict: blocked, says: [n9] }
- { pod: { os: { name: windows } }, until: 20s, verdict: blocked, says: [PodOSNotSupported, '"instead":null'] }
- { pod: { dnsPolicy: Default }, verdict: unsure, says: [dnsPolicy] }
- { pod: { volumes: [{ name: a, nfs: { server: a, path: /a } }] }, verdict: unsure, says: [nfs] }
- { ask: --apply cases/probe-port.yaml, verdict: unsure, says: [the port 9999] }
- { ask: --apply cases/limit-512m.yaml, verdict: blocked }
- { ask: "--set-image deploy/shop/web=registry.example.com/WEB::1", verdict: blocked }
- { ask: --apply cases/pod-security.yaml, verdict: blocked, says: [baseline] }

- { container: { securityContext: { runAsNonRoot: true, runAsUser: 7 } }, ask: "--accept field.securityContext.runAsUser:Deployment", verdict: noHarmFound }
- { container: { ports: [{ name: old, containerPort: 8080 }, { name: http, containerPort: 9999 }] }, verdict: unsure, says: [containerPort] }
- { pod: { resources: { limits: { memory: 130Mi } } }, verdict: noHarmFound, also: [no more than their new limits] }
- objects: [{ apiVersion: v1, kind: LimitRange, metadata: { name: low }, spec: { limits: [{ type: Container, default: { memory: 128Mi } }] } }]
  verdict: unsure
  says: [default memory limit]
- objects:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: { name: other }
    spec:
      selector: { matchLabels: { app: web, is: other } }
      template: { metadata: { labels: { app: web, is: other } }, spec: { containers: [{ name: a, image: "other:1" }] } }
  verdict: unsure
  says: [now also leads to shop/other]

# Objects that pods name.
- objects:
  - { apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: web }, spec: { defaultBackend: { service: { name: web, port: { number: 8080 } } } } }
  verdict: harm
  says: [the port 8080 of Service shop/web]
- { ask: --apply cases/service-account.yaml, verdict: unsure, says: [needs ServiceAccount shop/] }
- pod: { serviceAccountName: web }
  objects: [{ apiVersion: v1, kind: ServiceAccount, metadata: { name: web } }]
  verdict: noHarmFound
- { pod: { runtimeClassName: gvisor }, verdict: unsure, says: [RuntimeClass gvisor] }
- { pod: { imagePullSecrets: [{ name: login }] }, verdict: unsure, says: [Secret shop/login] }
- container: { env: [{ name: A, valueFrom: { configMapKeyRef: { name: web, key: b } } }] }
  objects: [{ apiVersion: v1, kind: ConfigMap, metadata: { name: web }, data: { a: x } }]
  verdict: blocked
  says: [the key b of ConfigMap shop/web]
- objects:
  - { apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: web }, spec: { defaultBackend: { service: { name: wbe, port: { number: 80 } } } } }
  verdict: unsure
  says: [Service shop/wbe]

- objects: [{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: worker }, ports: [{ port: 80, targetPort: http }] } }]
  verdict: unsure
  says: [now leads to shop/worker]

# Arrival.
- { ask: --apply cases/no-namespace.yaml, verdict: unsure, says: [a twin of shop/web, "-n shop"] }
- { ask: --apply cases/no-namespace.yaml -n shop, verdict: blocked, says: [anti-affinity] }
- { ask: --apply cases/no-namespace.yaml -n warehouse, verdict: unsure, says: [no namespace warehouse] }
- { in: helm-cluster, ask: --apply cases/helm-upgrade.yaml, verdict: blocked, says: [stays Pending], also: [Helm has set all fields] }
- { in: env-cluster, ask: --apply cases/env-change.yaml, verdict: harm, says: [Recreate] }

- { ask: -n shop --apply cases/helm-test.yaml, verdict: noHarmFound }

# Outages.
- { ask: --delete ds/kube-system/kube-proxy, verdict: harm, says: [the Service proxy] }
- { ask: --drain n1, verdict: harm, says: [shop/worker has no ready pod for] }
- { ask: --lose node/n1, verdict: harm, says: [shop/worker has no ready pod for 5 min 55 s] }
- { ask: --delete deploy/shop/worker, verdict: harm, says: [shop/worker has no ready pod any more] }

# The next drain, and the next pod.
- { ask: --apply cases/budget-zero.yaml, verdict: harm, says: [no node with shop/web can be drained] }
- objects: [{ apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: all }, spec: { selector: {}, minAvailable: 1 } }]
  verdict: harm
  says: [select the same pods]
- objects: [{ apiVersion: v1, kind: ResourceQuota, metadata: { name: few }, spec: { hard: { pods: "2" } } }]
  verdict: harm
  says: [can't replace a pod, shop/few]
- objects: [{ apiVersion: v1, kind: ResourceQuota, metadata: { name: tight }, spec: { hard: { pods: "5" } } }]
  verdict: harm
  says: [can't roll out, shop/tight]
- { objects: [{ apiVersion: v1, kind: ResourceQuota, metadata: { name: many }, spec: { hard: { pods: "20" } } }], verdict: noHarmFound }
- objects: [{ apiVersion: v1, kind: Namespace, metadata: { name: shop, labels: { pod-security.kubernetes.io/enforce: restricted } } }]
  verdict: harm
  says: [can't replace a pod, restricted]
- objects:
  - apiVersion: batch/v1
    kind: CronJob
    metadata: { name: report }
    spec:
      schedule: 0 3 1 1 *
      jobTemplate: { spec: { template: { spec: { restartPolicy: Never, nodeSelector: { gpu: "yes" }, containers: [{ name: a, image: "a:1" }] } } } }
  verdict: harm
  says: [the next Job of shop/report does not run]

# Growth is no loss, also after a scale-down.
- { ask: --scale deploy/shop/web=2 --scale deploy/shop/web=3, verdict: noHarmFound, never: [2 of 3 pods ready] }

# Advice.
- { in: one-volume, ask: --restart deploy/shop/web, verdict: blocked, says: [Recreate, without an outage], never: [--until, verdictWithAdvice] }
- { ask: --apply cases/unknown-class.yaml, verdict: blocked, says: [create the StorageClass], never: [maxUnavailable] }
