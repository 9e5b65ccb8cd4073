apiVersion: v1
kind: ServiceAccount
metadata: { name: controller-manager }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: sites-manager }
rules:
  - apiGroups: [web.example.com]
    resources: [sites, sites/status, sites/finalizers]
    verbs: [get, list, watch, update]
  - apiGroups: ["", apps]
    resources: [configmaps, secrets, services, deployments]
    verbs: [get, list, watch, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: sites-manager }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sites-manager }
subjects: [{ kind: ServiceAccount, name: controller-manager, namespace: sites-system }]
