# One node with a pod behind a load balancer, and the node of the control plane.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: { name: one, uid: n1, creationTimestamp: "2026-01-01T00:00:00Z" }
    status:
      capacity: { cpu: "2", memory: 4Gi, pods: "110" }
      allocatable: { cpu: "2", memory: 4Gi, pods: "110" }
      conditions: [{ type: Ready, status: "True" }]
  - apiVersion: v1
    kind: Node
    metadata: { name: head, uid: n2, labels: { node-role.kubernetes.io/control-plane: "" } }
    status:
      allocatable: { cpu: "2", memory: 4Gi, pods: "110" }
      conditions: [{ type: Ready, status: "True" }]
  - apiVersion: v1
    kind: Pod
    metadata: { name: web, namespace: default, uid: p1, labels: { app: web } }
    spec: { nodeName: one, containers: [{ name: web, image: "web:1" }] }
    status:
      phase: Running
      conditions: [{ type: Ready, status: "True" }]
      containerStatuses: [{ name: web, ready: true, state: { running: { startedAt: "2026-01-01T00:01:00Z" } } }]
  - apiVersion: v1
    kind: Service
    metadata: { name: web, namespace: default, uid: s1, finalizers: [service.kubernetes.io/load-balancer-cleanup] }
    spec: { type: LoadBalancer, clusterIP: "***HIDDEN***", selector: { app: web }, ports: [{ port: 80, nodePort: 80 }] }
  - apiVersion: v1
    kind: ConfigMap
    metadata: { name: settings, namespace: default, uid: c1 }
