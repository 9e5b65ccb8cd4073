# The manifests of the cluster in argo.json, and some of kinds that its export leaves out.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  labels: {app: shop}
---
apiVersion: v1
kind: Namespace
metadata:
  name: data
  labels: {app: data}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: shop
  labels: {app: web}
spec:
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web, tier: front}
    spec:
      containers:
      - name: web
        image: registry.example.com/web:1.0
        resources:
          requests: {cpu: 500m, memory: 256Mi}
          limits: {memory: 512Mi}
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /ready, port: http}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        env:
        - {name: PORT, value: '8080'}
        - {name: API_URL, value: 'http://api.shop.svc.cluster.local:80'}
        envFrom:
        - configMapRef: {name: web}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: shop
  labels: {app: web}
spec:
  selector: {app: web}
  ports:
  - {name: http, port: 80, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
  namespace: shop
  labels: {app: web}
spec:
  selector:
    matchLabels: {app: web}
  maxUnavailable: 25%
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
  namespace: shop
  labels: {app: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 3
  maxReplicas: 12
  metrics:
  - type: Resource
    resource:
      name: cpu
      target: {type: Utilization, averageUtilization: 70}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: api
  namespace: shop
  labels: {app: api}
spec:
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api, db-client: 'true', track: stable}
    spec:
      containers:
      - name: api
        image: registry.example.com/api:2.0
        resources:
          requests: {cpu: 500m, memory: 768Mi}
          limits: {memory: 1Gi}
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /ready, port: http}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        args: [--log-level=info]
        env:
        - {name: DB_HOST, value: db.data.svc.cluster.local}
        - {name: JAVA_TOOL_OPTIONS, value: -Xmx700m}
        - name: DB_PASSWORD
          valueFrom:
            secretKeyRef: {name: api, key: password}
        volumeMounts:
        - {name: config, mountPath: /etc/api/config.json, subPath: config.json}
        startupProbe:
          httpGet: {path: /live, port: http}
          failureThreshold: 30
          periodSeconds: 5
        livenessProbe:
          httpGet: {path: /live, port: http}
      serviceAccountName: api
      volumes:
      - name: config
        configMap: {name: api}
  replicas: 3
---
apiVersion: v1
kind: Service
metadata:
  name: api
  namespace: shop
  labels: {app: api}
spec:
  selector: {app: api, track: stable}
  ports:
  - {name: http, port: 80, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: api
  namespace: shop
  labels: {app: api}
spec:
  selector:
    matchLabels: {app: api}
  minAvailable: 2
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: api
  namespace: shop
  labels: {app: api}
  annotations: {eks.amazonaws.com/role-arn: 'arn:aws:iam::111122223333:role/api'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
  namespace: shop
  labels: {app: worker}
spec:
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      containers:
      - name: worker
        image: registry.example.com/worker:2.0
        resources:
          requests: {cpu: 250m, memory: 512Mi}
  replicas: 2
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  namespace: data
  labels: {app: db}
spec:
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      containers:
      - name: db
        image: postgres:16.4
        resources:
          requests: {cpu: '1', memory: 2Gi}
          limits: {memory: 2Gi}
        ports:
        - {name: http, containerPort: 5432}
        readinessProbe:
          httpGet: {path: /ready, port: http}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
  serviceName: db
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: gp3
      resources:
        requests: {storage: 50Gi}
  replicas: 3
---
apiVersion: v1
kind: Service
metadata:
  name: db
  namespace: data
  labels: {app: db}
spec:
  selector: {app: db}
  ports:
  - {name: http, port: 5432, targetPort: http}
  clusterIP: None
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: db
  namespace: data
  labels: {app: db}
spec:
  selector:
    matchLabels: {app: db}
  maxUnavailable: 1
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cache
  namespace: data
  labels: {app: cache}
spec:
  selector:
    matchLabels: {app: cache}
  template:
    metadata:
      labels: {app: cache}
    spec:
      containers:
      - name: cache
        image: redis:7.4.1
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        ports:
        - {name: http, containerPort: 6379}
        readinessProbe:
          httpGet: {path: /ready, port: http}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: cache}
  strategy: {type: Recreate}
  replicas: 1
---
apiVersion: v1
kind: Service
metadata:
  name: cache
  namespace: data
  labels: {app: cache}
spec:
  selector: {app: cache}
  ports:
  - {name: http, port: 6379, targetPort: http}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: cache
  namespace: data
  labels: {app: cache}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: gp3
  resources:
    requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
  namespace: data
  labels: {app: backup}
spec:
  schedule: 0 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: backup
            image: registry.example.com/backup:1.0
            resources:
              requests: {cpu: 100m, memory: 128Mi}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: shop}
data: {THEME: light, CACHE_ADDR: 'cache.data:6379'}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: api, namespace: shop}
data: {config.json: '{"pool": 10}', routes.yaml: 'routes: [a, b]'}
---
apiVersion: v1
kind: Secret
metadata: {name: api, namespace: shop}
stringData: {password: planted-secret, token: planted-token}
---
apiVersion: v1
kind: Secret
metadata: {name: web-tls, namespace: shop}
stringData: {tls.crt: a, tls.key: b}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, namespace: shop}
spec:
  ingressClassName: nginx
  tls: [{hosts: [shop.example.com], secretName: web-tls}]
  rules:
  - host: shop.example.com
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
      - {path: /api, pathType: Prefix, backend: {service: {name: api, port: {name: http}}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: api, namespace: shop}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: api, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: api}
subjects: [{kind: ServiceAccount, name: api, namespace: shop}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db, namespace: data}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress:
  - from:
    - {namespaceSelector: {matchLabels: {app: shop}}, podSelector: {matchLabels: {db-client: 'true'}}}
    - {podSelector: {}}
    ports: [{port: 5432}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: api, namespace: shop, labels: {release: prometheus}}
spec: {selector: {matchLabels: {app: api}}, endpoints: [{port: http}]}
