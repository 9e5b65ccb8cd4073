apiVersion: v1
kind: ServiceAccount
metadata: {name: site-operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: site-operator}
rules:
  - {apiGroups: [example.com], resources: [sites], verbs: [list, watch, patch]}
  - {apiGroups: [apps], resources: [deployments], verbs: [create, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [limits], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: site-operator}
roleRef: {kind: Role, name: site-operator}
subjects: [{kind: ServiceAccount, name: site-operator}]
---
# kopf registers its webhooks itself.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: site-operator}
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: site-operator}
roleRef: {kind: ClusterRole, name: site-operator}
subjects: [{kind: ServiceAccount, name: site-operator, namespace: default}]
