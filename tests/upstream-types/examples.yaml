# One manifest for each rule that examples.py checks against a real API server. The script also
# leaves out each field in turn.
apiVersion: batch/v1
kind: Job
metadata: { name: condition-without-status }
spec:
  podFailurePolicy: { rules: [{ action: Ignore, onPodConditions: [{ type: DisruptionTarget }] }] }
  template: { spec: { restartPolicy: Never, containers: [{ name: a, image: "a:1" }] } }
---
apiVersion: v1
kind: ResourceQuota
metadata: { name: scope-of-claims }
spec:
  hard: { persistentvolumeclaims: "1" }
  scopeSelector: { matchExpressions: [{ scopeName: VolumeAttributesClass, operator: In, values: [fast] }] }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: hour-with-one-digit, creationTimestamp: "2026-03-04T5:06:07Z" }
---
apiVersion: v1
kind: Pod
metadata: { name: pull-policies }
spec:
  resourceClaims: [{ name: a, resourceClaimName: a }]
  containers:
    - { name: invalid, image: <image>, resizePolicy: [{ resourceName: cpu, restartPolicy: NotRequired }] }
    - { name: pinned, image: "a:latest@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" }
---
apiVersion: v1
kind: Pod
metadata: { name: invalid-credential-name }
spec:
  securityContext: { windowsOptions: { gmsaCredentialSpecName: Upper } }
  containers: [{ name: a, image: "a:1" }]
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: { name: alternatives }
spec: { devices: { requests: [{ name: a, firstAvailable: [{ name: b, deviceClassName: c }] }] } }
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: { name: parameters }
spec: { controller: example.com/a, parameters: { kind: A, name: b, scope: Namespace, namespace: c } }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: resource-as-backend }
spec: { defaultBackend: { resource: { kind: A, name: b } } }
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: { name: range }
spec: { cidrs: [10.200.0.0/24] }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: clone }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 1Gi } }
  dataSourceRef: { apiGroup: example.com, kind: A, name: b }
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: { name: rules }
spec:
  priorityLevelConfiguration: { name: a }
  distinguisherMethod: { type: ByUser }
  rules:
    - subjects: [{ kind: ServiceAccount, serviceAccount: { name: a, namespace: b } }]
      resourceRules: [{ verbs: [get], apiGroups: [""], resources: [pods], namespaces: [c] }]
