# Each workload needs something that these manifests lack. All can roll out where they run.
apiVersion: apps/v1
kind: Deployment
metadata: { name: apart, namespace: shop }
spec:
  replicas: 5
  selector: { matchLabels: { app: apart } }
  strategy: { rollingUpdate: { maxUnavailable: 0 } }
  template:
    metadata: { labels: { app: apart } }
    spec:
      priorityClassName: high
      nodeSelector: { karpenter.sh/capacity-type: spot }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: apart } } }
      containers:
        - { name: a, image: "app:1", resources: { limits: { cpu: "6", memory: 40Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: zonal, namespace: shop-data }
spec:
  replicas: 2
  selector: { matchLabels: { app: zonal } }
  template:
    metadata: { labels: { app: zonal } }
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - { key: topology.kubernetes.io/zone, operator: In, values: [eu-1a, eu-1b] }
                  - { key: karpenter.sh/capacity-type, operator: In, values: [on-demand] }
                  - { key: kubernetes.io/arch, operator: In, values: [arm64] }
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: cache } } }
      topologySpreadConstraints:
        - { topologyKey: example.com/room, maxSkew: 1, whenUnsatisfiable: DoNotSchedule }
      containers:
        - { name: a, image: "app:1", resources: { limits: { nvidia.com/gpu: 1 } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: media, namespace: shop }
spec:
  selector: { matchLabels: { app: media } }
  template:
    metadata: { labels: { app: media } }
    spec:
      nodeSelector: { kubernetes.io/hostname: worker-2 }
      volumes:
        - { name: shared, persistentVolumeClaim: { claimName: shared } }
        - { name: own, persistentVolumeClaim: { claimName: own } }
      containers:
        - { name: a, image: "app:1", envFrom: [{ secretRef: { name: login } }] }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: own, namespace: shop }
spec: { accessModes: [ReadWriteOnce], storageClassName: nfs, volumeName: disk-7, resources: { requests: { storage: 10Gi } } }
---
apiVersion: v1
kind: Secret
metadata: { name: login, namespace: shop }
data: { password: "ENC[AES256_GCM,data:1,type:str]" }
sops: { version: 3.9.0 }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: media, namespace: shop }
spec: { rules: [{ host: "media.${DOMAIN}" }] }
---
apiVersion: batch/v1beta1
kind: CronJob
metadata: { name: report, namespace: shop }
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec: { template: { spec: { restartPolicy: Never, nodeSelector: { pool: batch }, containers: [{ name: a, image: "app:1" }] } } }
---
apiVersion: v1
kind: Namespace
metadata: { name: shop }
