# An addition to tiny-dump.yaml: the StatefulSet of changes/unchanged.yaml as an API server stores
# it, a claim without its volume, and a pod that waits for the scheduler.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: default, generation: 1 }
spec:
  replicas: 1
  selector: { matchLabels: { app: db } }
  template:
    metadata: { creationTimestamp: null, labels: { app: db } }
    spec:
      containers:
        - name: db
          image: db:1
          env: [{ name: EXTRA }]
          readinessProbe: { tcpSocket: { port: 80 } }
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes:
        - name: info
          downwardAPI: { defaultMode: 420, items: [{ path: a, fieldRef: { apiVersion: v1, fieldPath: metadata.name } }] }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { creationTimestamp: null, name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } }, volumeMode: Filesystem }
      status: { phase: Pending }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data-db-0, namespace: default }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } }, volumeName: disk }
status: { phase: Bound }
---
apiVersion: v1
kind: Pod
metadata: { name: late, namespace: default }
spec: { containers: [{ name: late, image: "late:1" }] }
status: { phase: Pending }
