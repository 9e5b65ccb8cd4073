# Everyday pull requests against repository.yaml, which must pass (model-labelled). breaking.yaml describes the form.

# Workloads.
- both:
    Deployment/worker pod/volumes: [{ name: bin, emptyDir: {} }]
    Deployment/worker pod/initContainers: [{ name: copy, image: "tool:1", command: [cp, /app/tool, /tools], volumeMounts: [{ name: bin, mountPath: /tools }] }]
    Deployment/worker container/volumeMounts: [{ name: bin, mountPath: /tools }]
    Deployment/worker container/command: [/tools/tool, serve]
  set: { Deployment/worker container/env: [{ name: LEVEL, value: debug }] }
- { set: { Deployment/web container/image: "registry.example.com/web:1.1" } }
- { set: { Deployment/api container/image: "mirror.example.org/team/api:2.1" } }
- { set: { StatefulSet/db container/image: "postgres:16.5" } }
- { set: { Deployment/cache container/image: "redis:7.4.2" }, ask: "--accept own-outage:Deployment/data/cache" }
- { set: { Deployment/api spec/replicas: 4 } }
- { both: { Deployment/api spec/replicas: 0, Service/api spec/ports/0/targetPort: 9999 }, set: { Deployment/web container/image: "registry.example.com/web:1.1" } }
- { set: { Deployment/worker spec/replicas: 1 } }
- { set: { StatefulSet/db spec/replicas: 2 } }
- { set: { Deployment/api container/resources: { requests: { cpu: 600m, memory: 1Gi }, limits: { memory: 2Gi } } } }
- { set: { Deployment/web container/resources/requests/cpu: 400m } }
- { set: { Deployment/worker container/resources/limits: { memory: 1Gi } } }
- { set: { Deployment/api container/args/0: --log-level=debug }, says: [shop/api (args)] }
- { set: { Deployment/api container/env/-: { name: FEATURE, value: "on" } }, says: [shop/api (FEATURE)] }
- { set: { Deployment/api container/env/1: null }, says: [JAVA_TOOL_OPTIONS] }
- { set: { Deployment/api container/env/0/value: db-0.db.data.svc.cluster.local } }
- { set: { Deployment/api container/env/0/value: shop.eu-west-1.rds.example.com } }
- { set: { Deployment/web container/env/1/value: "http://api" } }
- { set: { Deployment/worker container/env: [{ name: CACHE, value: "redis://cache.data.svc.cluster.local:6379/0" }] } }
- { set: { Deployment/worker container/env: [{ name: TOKEN, valueFrom: { secretKeyRef: { name: api, key: token } } }] } }
- { set: { Deployment/worker container/envFrom: [{ configMapRef: { name: overrides, optional: true } }] } }
- { set: { Deployment/web container/livenessProbe: { httpGet: { path: /ready, port: http }, failureThreshold: 6 } } }
- { set: { Deployment/api container/readinessProbe/timeoutSeconds: 3, Deployment/api pod/terminationGracePeriodSeconds: 60 } }
- { set: { Deployment/api container/volumeMounts/-: { name: tmp, mountPath: /tmp }, Deployment/api pod/volumes/-: { name: tmp, emptyDir: { sizeLimit: 1Gi } } } }
- { set: { Deployment/api pod/containers/-: { name: exporter, image: "exporter:1", args: [--web.listen-address=:9100], ports: [{ name: metrics, containerPort: 9100 }] } } }
- { set: { Deployment/web container/securityContext: { allowPrivilegeEscalation: false } } }
- { set: { Deployment/web pod/topologySpreadConstraints: [{ maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: web } } }] } }
- { set: { Deployment/worker pod/tolerations: [{ key: spot, operator: Exists }] } }
- { set: { Deployment/api spec/strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }, Deployment/api spec/revisionHistoryLimit: 3 } }
- { set: { Deployment/api spec/template/metadata/annotations: { checksum/config: abc, prometheus.io/scrape: "true" } } }
- { set: { Deployment/web spec/template/metadata/labels/team: shop, Service/web metadata/labels/team: shop, Namespace/shop metadata/labels/team: shop } }
- { set: { Deployment/web spec/template/metadata/labels/tier: null }, says: [former labels of shop/web] }
- { set: { Service/api spec/ports/-: { name: alt, port: 8080, targetPort: http } } }

# Charts and generated names.
- both: { ServiceMonitor/api metadata/labels/helm.sh~1chart: shop-1, NetworkPolicy/db metadata/labels: { chart: shop-1 } }
  set: { ServiceMonitor/api metadata/labels/helm.sh~1chart: shop-2, NetworkPolicy/db metadata/labels: { chart: shop-2 }, RoleBinding/api metadata/labels: { app.kubernetes.io/version: "2" } }
- both: { ConfigMap/web metadata/name: web-5tk2h7m9cd, Deployment/web container/envFrom/0/configMapRef/name: web-5tk2h7m9cd }
  set: { ConfigMap/web-5tk2h7m9cd data/THEME: dark, ConfigMap/web-5tk2h7m9cd metadata/name: web-b8g6f4dd2k, Deployment/web container/envFrom/0/configMapRef/name: web-b8g6f4dd2k }
  says: [takes the place of ConfigMap shop/web-5tk2h7m9cd, (THEME)]
- both: { Job/migrate: { apiVersion: batch/v1, metadata: { annotations: { helm.sh/hook: pre-upgrade } }, spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: "api:2.0", args: [migrate] }] } } } } }
  set: { Job/migrate container/image: "api:2.1" }

# Settings, routes and permissions.
- { set: { ConfigMap/api data/config.json: '{"pool": 20}', ConfigMap/web data/BANNER: sale }, says: [(config.json), (BANNER)] }
- { set: { Secret/api stringData/password: planted-new } }
- { set: { Ingress/web metadata/annotations: { nginx.ingress.kubernetes.io/proxy-body-size: 16m } } }
- { set: { Ingress/web spec/rules/0/http/paths/-: { path: /v2, pathType: Prefix, backend: { service: { name: api, port: { number: 80 } } } } } }
- set: { Ingress/admin: { apiVersion: networking.k8s.io/v1, metadata: { annotations: { cert-manager.io/cluster-issuer: public } }, spec: { ingressClassName: nginx, tls: [{ hosts: [admin.example.com], secretName: admin-tls }], rules: [{ host: admin.example.com, http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: api, port: { number: 80 } } } }] } }] } } }
- { set: { Role/api rules/0/verbs/-: create, Role/api rules/-: { apiGroups: [""], resources: [configmaps], verbs: [get] } } }
- { set: { RoleBinding/api subjects/-: { kind: ServiceAccount, name: default, namespace: shop } } }
- { set: { NetworkPolicy/db spec/ingress/0/from/-: { namespaceSelector: { matchLabels: { app: monitoring } } } } }
- { set: { ServiceAccount/worker: { apiVersion: v1 }, Deployment/worker pod/serviceAccountName: worker } }
- set: { ExternalSecret/mail: { apiVersion: external-secrets.io/v1, spec: { dataFrom: [{ extract: { key: mail } }] } }, Deployment/worker container/envFrom: [{ secretRef: { name: mail } }] }
  ask: --accept custom-resource:ExternalSecret

# Autoscalers, budgets and schedules.
- { set: { HorizontalPodAutoscaler/web spec/maxReplicas: 16, HorizontalPodAutoscaler/web spec/minReplicas: 4 } }
- { set: { HorizontalPodAutoscaler/web spec/maxReplicas: 10 } }
- { set: { HorizontalPodAutoscaler/web spec/metrics/0/resource/target/averageUtilization: 60 } }
- { set: { HorizontalPodAutoscaler/web spec/behavior: { scaleDown: { stabilizationWindowSeconds: 600 } } } }
- set: { HorizontalPodAutoscaler/worker: { apiVersion: autoscaling/v2, spec: { scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: worker }, minReplicas: 2, maxReplicas: 4 } } }
- { set: { PodDisruptionBudget/worker: { apiVersion: policy/v1, spec: { selector: { matchLabels: { app: worker } }, maxUnavailable: 1 } } } }
- { set: { PodDisruptionBudget/api spec/minAvailable: 1 } }
- { set: { CronJob/backup spec/schedule: 30 */6 * * *, CronJob/backup spec/timeZone: Europe/Berlin } }
- { set: { CronJob/backup spec/jobTemplate/spec/activeDeadlineSeconds: 7200, CronJob/backup spec/successfulJobsHistoryLimit: 1 } }
- { set: { ResourceQuota/all: { apiVersion: v1, spec: { hard: { pods: "50" } } } } }

# New things, and removals.
- set: { CronJob/report: { apiVersion: batch/v1, spec: { schedule: 0 6 * * 1, jobTemplate: { spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: "report:1", command: [/report], args: [--weekly] }] } } } } } } }
- set:
    DaemonSet/agent: { apiVersion: apps/v1, spec: { selector: { matchLabels: { app: agent } }, template: { metadata: { labels: { app: agent } }, spec: { serviceAccountName: agent, volumes: [{ name: logs, hostPath: { path: /var/log } }], containers: [{ name: a, image: "agent:1" }] } } } }
    ServiceAccount/agent: { apiVersion: v1, metadata: { annotations: { eks.amazonaws.com/role-arn: agent } } }
    Role/agent: { apiVersion: rbac.authorization.k8s.io/v1, rules: [{ apiGroups: [""], resources: [pods], verbs: [list] }] }
    RoleBinding/agent: { apiVersion: rbac.authorization.k8s.io/v1, roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: agent }, subjects: [{ kind: ServiceAccount, name: agent }] }
    NetworkPolicy/agent: { apiVersion: networking.k8s.io/v1, spec: { podSelector: { matchLabels: { app: agent } } } }
  says: [nothing depends on it yet]
- { both: { ConfigMap/old: { apiVersion: v1 } }, set: { ConfigMap/old: null }, ask: --prune, says: [the deleted ConfigMap shop/old] }
- { set: { Deployment/api: null }, ask: --no-prune, says: [nothing prunes Deployment shop/api] }
- { both: { CronJob/backup metadata/annotations: { argocd.argoproj.io/sync-options: Prune=false } }, set: { CronJob/backup: null }, ask: --prune, says: [nothing prunes] }
- { set: { Deployment/worker: null }, ask: "--prune --accept removed:Deployment/shop/worker", says: ["removed:Deployment/shop/worker (--accept)"] }

# Other ways to say the same, and additions.
- { set: { Deployment/web pod/securityContext: { seccompProfile: { type: RuntimeDefault } } } }
- { set: { Deployment/worker pod/automountServiceAccountToken: false } }
- { set: { Deployment/worker pod/enableServiceLinks: false } }
- { set: { Deployment/web container/startupProbe: { tcpSocket: { port: http }, failureThreshold: 30 } } }
- { set: { Deployment/web container/ports/-: { name: metrics, containerPort: 9090 }, Service/web spec/ports/-: { name: metrics, port: 9090, targetPort: metrics } } }
- { set: { Service/web spec/ports/0/targetPort: 8080 } }
- { set: { Ingress/web spec/rules/0/http/paths/0/backend/service/port: { name: http } } }
- { set: { CronJob/backup spec/schedule: "0 * * * *" } }
- { set: { Job/once: { apiVersion: batch/v1, metadata: { annotations: { argocd.argoproj.io/hook: PreSync } }, spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: "api:2.0", args: [migrate] }] } } } } } }
- { set: { StorageClass/fast: { apiVersion: storage.k8s.io/v1, provisioner: ebs.csi.aws.com, parameters: { type: io2 } } } }
- { set: { HorizontalPodAutoscaler/web spec/metrics/-: { type: Resource, resource: { name: memory, target: { type: Utilization, averageUtilization: 80 } } } } }
- { set: { HorizontalPodAutoscaler/web spec/behavior: { scaleUp: { stabilizationWindowSeconds: 30 } } } }
- { set: { Deployment/api container/args/-: --metrics }, says: [shop/api (args)] }
- { both: { Deployment/worker container/ports: [{ containerPort: 9000 }] }, set: { Deployment/worker container/readinessProbe: { tcpSocket: { port: 9000 } } } }
