# An invented cluster, as `kubectl get -o yaml` lists it.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: { name: node-a, uid: n1, labels: { topology.kubernetes.io/zone: a } }
    status: &node
      allocatable: { cpu: "2", memory: 4Gi, pods: "110" }
      conditions: [{ type: Ready, status: "True" }]
      images: [{ names: ["web:1"], sizeBytes: 5000000 }]
      nodeInfo: { kubeletVersion: v1.34.1 }
  - apiVersion: v1
    kind: Node
    metadata: { name: node-b, uid: n2, labels: { topology.kubernetes.io/zone: b } }
    status: *node
  - apiVersion: v1
    kind: Node
    metadata: { name: node-c, uid: n3, labels: { topology.kubernetes.io/zone: b } }
    spec: { unschedulable: true, taints: [{ key: repair, effect: NoSchedule }] }
    status:
      allocatable: { cpu: "2", memory: 4Gi, pods: "110" }
      conditions: [{ type: Ready, status: Unknown }]
  - { apiVersion: v1, kind: Namespace, metadata: { name: shop, uid: ns1 } }
  - apiVersion: apps/v1
    kind: Deployment
    metadata: { name: web, namespace: shop, uid: d1, creationTimestamp: "2026-01-01T00:00:00Z" }
    spec:
      replicas: 2
      selector: { matchLabels: { app: web } }
      template:
        metadata: { labels: { app: web } }
        spec:
          containers: &web
            - name: web
              image: web:1
              env: [{ name: MODE, value: production }]
              resources: { requests: { cpu: 250m } }
              readinessProbe: { httpGet: { port: 80 }, periodSeconds: 2 }
  - apiVersion: apps/v1
    kind: ReplicaSet
    metadata:
      name: web-5d8f7c9b6
      namespace: shop
      uid: r1
      labels: &labels { app: web, pod-template-hash: 5d8f7c9b6 }
      ownerReferences: [{ apiVersion: apps/v1, kind: Deployment, name: web, uid: d1, controller: true }]
    spec:
      replicas: 2
      selector: { matchLabels: *labels }
      template: { metadata: { labels: *labels }, spec: { containers: *web } }
  - apiVersion: v1
    kind: Pod
    metadata:
      name: web-5d8f7c9b6-aaaaa
      namespace: shop
      uid: p1
      labels: *labels
      ownerReferences: &set [{ apiVersion: apps/v1, kind: ReplicaSet, name: web-5d8f7c9b6, uid: r1, controller: true }]
    spec: { nodeName: node-a, containers: *web }
    status: &ready
      phase: Running
      conditions: [{ type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:01:04Z" }]
      containerStatuses: [{ name: web, ready: true, state: { running: { startedAt: "2026-01-01T00:01:00Z" } } }]
  - apiVersion: v1
    kind: Pod
    metadata: { name: web-5d8f7c9b6-bbbbb, namespace: shop, uid: p2, labels: *labels, ownerReferences: *set }
    spec: { nodeName: node-b, containers: *web }
    status: *ready
  - apiVersion: v1
    kind: Pod
    metadata:
      name: db-0
      namespace: shop
      uid: p3
      labels: { app: db }
      ownerReferences: [{ apiVersion: example.com/v1, kind: Database, name: db, uid: x1, controller: true }]
    spec:
      nodeName: node-a
      containers: [{ name: db, image: "db:1" }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: data-db-0 } }]
    status:
      phase: Running
      conditions: [{ type: Ready, status: "True" }]
      containerStatuses: [{ name: db, ready: true, state: { running: { startedAt: "2026-01-01T00:01:00Z" } } }]
  - apiVersion: v1
    kind: Pod
    metadata: { name: broken, namespace: shop, uid: p4 }
    spec: { nodeName: node-a, containers: [{ name: tool, image: "tool:1" }] }
    status:
      phase: Pending
      containerStatuses: [{ name: tool, ready: false, state: { waiting: { reason: ImagePullBackOff } } }]
  - apiVersion: v1
    kind: Service
    metadata: { name: web, namespace: shop, uid: s1 }
    spec: { clusterIP: 10.96.0.10, selector: { app: web }, ports: [{ port: 80 }] }
  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: { name: web, namespace: shop, uid: b1 }
    spec: { minAvailable: 1, selector: { matchLabels: { app: web } } }
  - { apiVersion: v1, kind: ConfigMap, metadata: { name: settings, namespace: shop, uid: c1 }, data: { mode: a } }
  - { apiVersion: example.com/v1, kind: Database, metadata: { name: db, namespace: shop, uid: x1 } }
