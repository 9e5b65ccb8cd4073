# A webhook for all resources loses its pod. Leases can no longer be renewed.
# summary refused each renewal of the Lease: the webhook guard.example.com
# summary guard has failurePolicy Fail
# explain lease/kube-controller-manager: has no ready endpoint, because of a step: scale Deployment default/guard to 0
version: 1
name: "webhook-refuses-leases"
duration: "6m"
cluster: {"nodes": [{"name": "worker", "count": 2, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "guard"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "guard"}}, "template": {"metadata": {"labels": {"app": "guard"}}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}}}}
  - {"manifest": {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "guard"}, "spec": {"selector": {"app": "guard"}, "ports": [{"port": 80}]}}}
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}}}}
steps:
  - {"at": "1m", "apply": [{"manifest": {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "guard"}, "webhooks": [{"name": "guard.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "clientConfig": {"service": {"name": "guard", "namespace": "default", "port": 80}}, "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": ["*"]}]}]}}]}
  - {"at": "2m", "scale": {"workload": "guard", "replicas": 0}}
