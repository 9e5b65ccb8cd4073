# Pull requests against repository.yaml whose inputs show a fault (model-labelled). `finds` begins the name of
# a finding. `set` edits the new manifests, and `both` the old ones too: a key is `KIND/NAME PATH`, where PATH may
# begin with `pod` or `container`, `-` appends, and null removes. Without a PATH, the value is the whole object.
# `says`: texts in the answer. `ask`: further arguments.

# References.
- { set: { Deployment/web container/envFrom/0/configMapRef/name: webb }, finds: "broken-reference:ConfigMap/shop/webb" }
- { set: { Deployment/api container/env/2/valueFrom/secretKeyRef/key: passwrd }, finds: "missing-entry.passwrd:Secret/shop/api" }
- { set: { Deployment/api container/env/2/valueFrom/secretKeyRef/name: api-db }, finds: "broken-reference:Secret" }
- { both: { Secret/api stringData: null, Secret/api data: { password: eA== } }, set: { Secret/api data: { pass: eA== } }, finds: missing-entry.password }
- { set: { Secret/api stringData: { pass: x } }, finds: missing-entry.password }
- { set: { ConfigMap/api data/config.json: null, ConfigMap/api data/settings.json: "{}" }, finds: "missing-entry.config.json:ConfigMap" }
- { set: { ConfigMap/web metadata/name: web-settings }, finds: "still-needed:ConfigMap/shop/web" }
- { set: { ConfigMap/web metadata/namespace: data }, ask: --prune, finds: "still-needed:ConfigMap/shop/web" }
- { set: { Deployment/web container/envFrom/0/configMapRef: { name: wbe, optional: true } }, finds: "broken-reference:ConfigMap" }
- both: { Deployment/worker container/env: [{ name: A, valueFrom: { configMapKeyRef: { name: web, key: THEME, optional: true } } }] }
  set: { ConfigMap/web data/THEME: null }
  finds: missing-entry.THEME
- { both: { Deployment/web container/args: ["--theme=$(THEME)"] }, set: { ConfigMap/web data/THEME: null }, finds: setting.THEME }
- { both: { Deployment/api container/args/-: "--db=$(DB_HOST)" }, set: { Deployment/api container/env/0/name: DATABASE_HOST }, finds: setting.DB_HOST }
- { both: { Deployment/api container/args/-: --routes=/etc/api/routes.yaml }, set: { ConfigMap/api data/routes.yaml: null }, finds: setting.routes.yaml }
- { set: { Deployment/api pod/serviceAccountName: apii }, finds: "broken-reference:ServiceAccount" }
- { set: { Deployment/cache pod/volumes/0/persistentVolumeClaim/claimName: cahce }, finds: "blocked:Deployment/data/cache" }
- { set: { Deployment/worker pod/priorityClassName: hgih }, finds: "blocked:Deployment/shop/worker" }
- { set: { Deployment/web container/ports/0/name: web, Deployment/web container/readinessProbe/httpGet/port: web }, finds: "no-endpoint:Service/shop/web" }
- both: { Service/web spec/ports: [{ name: http, port: 80, targetPort: http }, { name: metrics, port: 81, targetPort: metrics },
    { name: grpc, port: 82, targetPort: grpc }], Deployment/web container/ports/-: { name: grpc, containerPort: 8082 } }
  set: { Deployment/web container/ports/1/name: rpc }
  finds: "no-endpoint:Service/shop/web"
- { set: { Service/web spec/ports/0/targetPort: htp }, finds: "no-endpoint:Service/shop/web" }
- { set: { Service/web spec/ports/0/port: 8080 }, finds: "missing-entry.80:Service/shop/web" }
- { set: { Service/api spec/ports/0/name: web }, finds: "missing-entry.http:Service/shop/api" }

# Settings.
- { set: { Deployment/web container/env/0/value: "9090" }, finds: "setting.PORT:Deployment/shop/web" }
- { set: { Deployment/web container/env/1/value: "http://api.shop.svc.cluster.local:8080" }, finds: setting.API_URL, says: [a port] }
- { set: { Deployment/web container/env/1/value: "http://api.data.svc.cluster.local:80" }, finds: setting.API_URL }
- { set: { Deployment/api container/env/0/value: db }, finds: setting.DB_HOST }
- { set: { Deployment/api container/env/0/value: "" }, finds: setting.DB_HOST }
- { set: { Deployment/worker container/env: [{ name: QUEUE, value: "amqp://u:planted-secret@queue.data.svc:5672" }] }, finds: setting.QUEUE }
- { set: { ConfigMap/web data/CACHE_ADDR: "redis.data:6379" }, finds: "setting.CACHE_ADDR:ConfigMap" }
- { set: { ConfigMap/api data/routes.yaml: "routes: [a, b" }, finds: setting.routes.yaml }
- { set: { Secret/api stringData/password: "<no value>" }, finds: "setting.password:Secret" }
- { both: { Deployment/api container/args/-: --port=8080 }, set: { Deployment/api container/args/1: --port=9090 }, finds: setting.args }
- { set: { Deployment/api container/args/0: --log-levle=info }, finds: "field.args:Deployment/shop/api" }
- { set: { Deployment/api container/image: "registry.example.com/web:1.0" }, finds: other-image }
- { set: { Deployment/api container/volumeMounts/-: { name: x, mountPath: /etc/api }, Deployment/api pod/volumes/-: { name: x, emptyDir: {} } }, finds: field.volumeMounts }
- { set: { Deployment/web container/livenessProbe: { httpGet: { path: /healthz, port: 8081 } } }, finds: port.livenessProbe }
- { set: { Deployment/api container/resources: { requests: { memory: 128Mi }, limits: { memory: 128Mi } } }, finds: limit.memory }

# Ingresses.
- { set: { Ingress/web spec/tls/0/secretName: web-tsl }, finds: "broken-reference:Secret/shop/web-tsl" }
- { set: { Ingress/web spec/tls: null }, finds: "route:Ingress", says: [TLS] }
- { set: { Ingress/web spec/tls/0/hosts/0: shop.example.org }, finds: "route:Ingress" }
- { set: { Ingress/web spec/rules/0/host: shop.exmaple.com }, finds: "route:Ingress", says: [shop.example.com/] }
- { set: { Ingress/web spec/rules/0/http/paths/0/pathType: Exact }, finds: "route:Ingress" }
- { set: { Ingress/web spec/rules/0/http/paths/1: null }, finds: "route:Ingress", says: [now leads to shop/web] }
- { set: { Ingress/web spec/rules/0/http/paths/0/backend/service/name: wbe }, finds: "broken-reference:Service" }
- { set: { Ingress/web spec/rules/0/http/paths/0/backend/service/port/number: 8080 }, finds: missing-entry.8080 }
- { set: { Ingress/web spec/ingressClassName: null }, finds: "route:Ingress" }
- { set: { Ingress/web metadata/annotations: { nginx.ingress.kubernetes.io/rewrite-target: / } }, finds: annotation.nginx }
- set: { Ingress/other: { apiVersion: networking.k8s.io/v1, spec: { ingressClassName: nginx, rules: [{ host: shop.example.com, http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: api, port: { number: 80 } } } }] } }] } } }
  finds: "route:Ingress/shop/other"
- set: { Ingress/other: { apiVersion: networking.k8s.io/v1, spec: { ingressClassName: ngnix, defaultBackend: { service: { name: api, port: { number: 80 } } } } } }
  finds: "broken-reference:IngressClass"

# Labels and selectors.
- { set: { Deployment/api spec/template/metadata/labels/track: canary }, finds: "no-endpoint:Service/shop/api" }
- { set: { Namespace/shop metadata/labels/app: store }, finds: "selection:NetworkPolicy/data/db" }
- { set: { PodDisruptionBudget/api spec/selector/matchLabels/app: apii }, finds: "selection:PodDisruptionBudget" }
- { both: { PodDisruptionBudget/web spec/selector/matchLabels: { tier: front } }, set: { Deployment/web spec/template/metadata/labels/tier: null }, finds: "selection:PodDisruptionBudget" }
- { set: { Service/api metadata/labels/app: shop-api }, finds: "selection:ServiceMonitor" }
- { set: { ServiceMonitor/api metadata/labels/release: null }, finds: "custom-resource:ServiceMonitor" }
- { set: { Deployment/worker spec/template/metadata/labels/track: stable, Service/api spec/selector/app: null }, finds: "selection:Service" }
- both: { Deployment/web pod/topologySpreadConstraints: [{ maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { tier: front } } }] }
  set: { Deployment/web spec/template/metadata/labels/tier: frontend }
  finds: "selection:Deployment/shop/web"
- { both: { Namespace/shop metadata/labels/istio-injection: enabled }, set: { Namespace/shop metadata/labels/istio-injection: null }, finds: label.istio-injection }
- { set: { Deployment/worker pod/nodeSelector: { pool: batch } }, finds: "blocked:Deployment" }
- { set: { Namespace/shop metadata/labels/pod-security.kubernetes.io~1enforce: restricted }, finds: "next-pod:Deployment" }

# Permissions and policies.
- { set: { Role/api rules/0/verbs: [get] }, finds: "permissions:Role/shop/api", says: [update] }
- { set: { Role/api rules/0/resourceNames: [one] }, finds: "permissions:Role" }
- { set: { Role/api rules/0/apiGroups: [""] }, finds: "permissions:Role" }
- { set: { RoleBinding/api subjects/0/namespace: data }, finds: "permissions:RoleBinding" }
- { set: { Role/api metadata/name: leases }, ask: --prune, finds: "still-needed:Role/shop/api" }
- { set: { Deployment/api pod/serviceAccountName: default }, finds: "permissions:Deployment/shop/api" }
- { set: { Deployment/api pod/serviceAccountName: null }, finds: "permissions:Deployment/shop/api" }
- { set: { ServiceAccount/api automountServiceAccountToken: false }, finds: "permissions:ServiceAccount" }
- { set: { NetworkPolicy/db spec/ingress/0/ports/0/port: 5433 }, finds: "network-policy:NetworkPolicy/data/db" }
- { set: { NetworkPolicy/deny: { apiVersion: networking.k8s.io/v1, spec: { podSelector: {} } } }, finds: "network-policy:NetworkPolicy/shop/deny" }

# Load and budgets.
- { set: { HorizontalPodAutoscaler/web spec/maxReplicas: 6 }, finds: "overload:Deployment/shop/web", says: [8 pods at 68 %] }
- { set: { Deployment/web spec/replicas: 2 }, finds: "overload:Deployment/shop/web" }
- { set: { Deployment/web container/resources/requests/cpu: 50m }, finds: "overload:Deployment/shop/web" }
- { set: { Deployment/web container/resources/requests/cpu: null }, finds: no-scaling }
- { set: { HorizontalPodAutoscaler/web spec/metrics/0/resource/target/averageUtilization: 7 }, finds: overload }
- { set: { HorizontalPodAutoscaler/web spec/metrics/0/resource/target/averageUtilization: 700 }, finds: "scaling:" }
- { set: { HorizontalPodAutoscaler/web spec/scaleTargetRef/name: wbe }, finds: "broken-reference:HorizontalPodAutoscaler" }
- { set: { HorizontalPodAutoscaler/web spec/scaleTargetRef/name: worker }, finds: no-scaling }
- { set: { HorizontalPodAutoscaler/web spec/behavior: { scaleUp: { selectPolicy: Disabled } } }, finds: no-scaling }
- { set: { HorizontalPodAutoscaler/web spec/minReplicas: 40, HorizontalPodAutoscaler/web spec/maxReplicas: 50 }, finds: "missing-replicas:Deployment/shop/web" }
- set: { HorizontalPodAutoscaler/second: { apiVersion: autoscaling/v2, spec: { scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web }, maxReplicas: 12 } } }
  finds: no-scaling
- set: { HorizontalPodAutoscaler/api: { apiVersion: autoscaling/v2, spec: { scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: api }, minReplicas: 1, maxReplicas: 6 } } }
  finds: "blocked-drains:PodDisruptionBudget/shop/api"
- { set: { PodDisruptionBudget/api spec/minAvailable: 0 }, finds: unprotected }
- { set: { PodDisruptionBudget/db spec/maxUnavailable: 0 }, finds: blocked-drains }
- { set: { Deployment/worker spec/replicas: 0 }, finds: "no-ready-pod:Deployment/shop/worker" }
- { set: { ResourceQuota/all: { apiVersion: v1, spec: { hard: { pods: "13" } } } }, finds: next-roll-out }

# Roll-outs.
- { set: { Deployment/api spec/strategy: { type: Recreate, rollingUpdate: null } }, finds: "next-roll-out:Deployment/shop/api" }
- { set: { Deployment/web spec/strategy: { rollingUpdate: { maxUnavailable: 100% } } }, finds: next-roll-out }
- { set: { Deployment/api spec/paused: true }, finds: suspended }
- { set: { Deployment/cache spec/strategy/type: RollingUpdate, Deployment/cache pod/affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: topology.kubernetes.io/zone, labelSelector: { matchLabels: { app: cache } } }] } } }, finds: blocked }

# What `own-outage` must not accept.
- { set: { Deployment/api spec/strategy: { type: Recreate, rollingUpdate: null }, Deployment/api container/image: "registry.example.com/api:2.1" }, ask: "--accept own-outage:*", finds: "outage:Service/shop/api" }
- { set: { Deployment/cache container/readinessProbe/initialDelaySeconds: 150 }, ask: "--accept own-outage:*", finds: "outage:Service/data/cache" }
- { set: { Deployment/cache container/resources/requests/cpu: "64" }, ask: "--accept own-outage:*", finds: "no-endpoint:Service/data/cache" }
- { set: { Deployment/cache container/ports/0/name: redis, Deployment/cache container/readinessProbe/httpGet/port: redis }, ask: "--accept own-outage:*", finds: "no-endpoint:Service/data/cache" }
- { set: { PodDisruptionBudget/web spec/maxUnavailable: 1, Deployment/web container/image: "registry.example.com/web:1.1" }, ask: "--accept own-outage:*", finds: below-budget }
- { set: { Deployment/cache container/image: "redis:7.4.2", CronJob/backup spec/jobTemplate/spec/template/spec/nodeSelector: { a: b } }, ask: "--accept own-outage:*", finds: "next-pod:CronJob" }

# Schedules.
- { set: { CronJob/backup spec/suspend: true }, finds: "suspended:CronJob/data/backup" }
- { set: { CronJob/backup spec/schedule: 0 3 1 1 * }, finds: schedule, says: [far less often] }
- { set: { CronJob/backup spec/schedule: "* 3 * * *" }, finds: schedule, says: [far more often] }
- { set: { CronJob/backup spec/schedule: "*/10 * * * *", CronJob/backup spec/concurrencyPolicy: Replace }, finds: schedule, says: [is replaced] }
- { set: { CronJob/backup spec/startingDeadlineSeconds: 5 }, finds: deadline }
- { set: { CronJob/backup spec/jobTemplate/spec/template/spec/activeDeadlineSeconds: 900 }, finds: deadline }
- { set: { CronJob/backup spec/jobTemplate/spec/parallelism: 0 }, finds: suspended }

# Storage.
- { set: { StatefulSet/db spec/persistentVolumeClaimRetentionPolicy: { whenDeleted: Delete } }, finds: retention }
- { set: { Deployment/cache pod/volumes/0: { name: data, emptyDir: {} } }, ask: "--accept own-outage:*", finds: field.persistentVolumeClaim }
- { set: { StatefulSet/db container/volumeMounts/0/mountPath: /data }, finds: field.volumeMounts }
- { set: { PersistentVolumeClaim/cache: null, Deployment/cache: null, Service/cache: null }, ask: "--prune --accept removed:*", finds: "lost-data:PersistentVolumeClaim/data/cache" }

# Removals.
- { set: { CronJob/backup: null }, finds: "removed:CronJob/data/backup", says: [Argo CD] }
- { set: { CronJob/backup: null }, ask: --prune, finds: "removed:CronJob/data/backup" }
- { set: { HorizontalPodAutoscaler/web: null }, ask: --prune, finds: "removed:HorizontalPodAutoscaler" }
- { set: { PodDisruptionBudget/db: null }, ask: --prune, finds: "removed:PodDisruptionBudget" }
- { set: { Ingress/web: null }, ask: --prune, finds: "removed:Ingress/shop/web", says: [no Ingress serves] }
- { set: { Secret/web-tls: null }, ask: "--accept removed:Secret", finds: "still-needed:Secret/shop/web-tls" }
- { both: { ServiceMonitor/api apiVersion: example.com/v1 }, set: { ServiceMonitor/api: null }, ask: "--prune --accept custom-resource:ServiceMonitor", finds: "removed:ServiceMonitor" }
- { set: { RoleBinding/api: null }, ask: "--prune --accept permissions:*", finds: "removed:RoleBinding" }
- { set: { Deployment/worker: null }, ask: "--prune --accept removed:Service", finds: "removed:Deployment/shop/worker" }
- { set: { Deployment/api: null }, ask: "--prune --accept removed:Deployment", finds: "no-endpoint:Service/shop/api" }
- both: { ConfigMap/web metadata/name: web-5tk2h7m9cd, Deployment/web container/envFrom/0/configMapRef/name: web-5tk2h7m9cd }
  set: { ConfigMap/web-5tk2h7m9cd metadata/name: web-b8g6f4dd2k }
  finds: "still-needed:ConfigMap/shop/web-5tk2h7m9cd"
- both: { ConfigMap/api metadata/name: api-5tk2h7m9cd, Deployment/api pod/volumes/0/configMap/name: api-5tk2h7m9cd }
  set: { ConfigMap/api-5tk2h7m9cd: null, Deployment/api pod/volumes/0/configMap/name: api-b8g6f4dd2k, ConfigMap/api-b8g6f4dd2k: { apiVersion: v1, data: { config.json: "{,}" } } }
  finds: setting.config.json

# Settings, files and claims that are lost or shared.
- { set: { Deployment/web container/envFrom: null }, finds: dropped-setting.envFrom }
- { set: { Deployment/api container/env/2: null }, finds: dropped-setting.DB_PASSWORD }
- { set: { Deployment/api container/env/0: null }, finds: dropped-setting.DB_HOST }
- { set: { Deployment/web container/envFrom/0/configMapRef/name: api }, finds: dropped-setting.envFrom }
- { set: { Deployment/web container/envFrom/0/prefix: X_ }, finds: dropped-setting.envFrom }
- { set: { ConfigMap/web data: null }, finds: dropped-setting }
- { set: { Deployment/api pod/volumes/0/configMap/items: [{ key: config.json, path: other.json }] }, finds: field.configMap }
- { set: { Deployment/api pod/volumes/0: { name: config, emptyDir: {} } }, finds: field.configMap }
- { set: { Deployment/cache spec/replicas: 3 }, finds: shared-claim }
- { set: { Deployment/cache spec/strategy/type: RollingUpdate }, finds: shared-claim }
- { set: { StatefulSet/db spec/ordinals: { start: 3 } }, finds: field.ordinals }
- { set: { Deployment/api container/env/0/value: db-5.db.data.svc.cluster.local }, finds: setting.DB_HOST }
- { set: { Deployment/api metadata/annotations: { argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/hook-delete-policy: HookSucceeded } }, finds: annotation.argocd }
- { set: { PersistentVolumeClaim/cache metadata/annotations: { argocd.argoproj.io/sync-options: "Force=true,Replace=true" } }, finds: annotation.argocd }
- { set: { Secret/web-tls stringData: { cert: a } }, finds: missing-entry.tls.crt }
- { set: { Deployment/api pod/automountServiceAccountToken: false }, finds: "permissions:Deployment" }
- { set: { Deployment/api container/startupProbe: null }, finds: field.startupProbe }
- { set: { Deployment/api container/args/-: --port=9090 }, finds: field.args }
- both: { Deployment/worker container/env: [{ name: A, value: a }, { name: B, value: "$(A)" }] }
  set: { Deployment/worker container/env: [{ name: B, value: "$(A)" }, { name: A, value: a }] }
  finds: setting.B
- { both: { Deployment/worker container/envFrom: [{ secretRef: { name: api } }] }, set: { Secret/api stringData/token: null }, finds: dropped-setting.token }
- { both: { Deployment/api container/volumeMounts/0: { name: config, mountPath: /etc/api } }, set: { ConfigMap/api data/routes.yaml: null }, finds: dropped-setting.routes.yaml }
- set: { HorizontalPodAutoscaler/worker: { apiVersion: autoscaling/v2, spec: { scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: worker }, maxReplicas: 1 } } }
  finds: "overload:Deployment/shop/worker"

# An accepted finding hides no other.
- { set: { Service/cache: null }, ask: "--prune --accept removed:Service", finds: "still-needed:Service/data/cache" }
- { set: { Deployment/api spec/replica: 2, Deployment/worker spec/replica: 2 }, ask: "--accept blocked:Deployment/shop/api", finds: "blocked.refused:Deployment/shop/worker" }
- { both: { Deployment/api spec/replica: 2 }, set: { Deployment/worker spec/replica: 2 }, finds: "blocked.refused:Deployment/shop/worker" }
- both: { Deployment/api container/env/-: { name: TOKEN, valueFrom: { secretKeyRef: { name: api, key: token } } } }
  set: { Secret/api stringData: { other: a } }
  ask: --accept missing-entry.password:Secret
  finds: missing-entry.token
- { set: { Deployment/cache container/command: [sh, -c, "sleep 900; exit 1"] }, ask: "--accept own-outage:* --accept field:*", finds: failing-command }
