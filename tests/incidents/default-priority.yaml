# After a default PriorityClass is added, the successors of preempted pods preempt their older siblings.
# summary PriorityClass medium has globalDefault true
# explain store: PriorityClass medium has globalDefault true
version: 1
name: "default-priority"
duration: "5m"
cluster: {"nodes": [{"name": "worker", "count": 2, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "store"}, "spec": {"replicas": 4, "selector": {"matchLabels": {"app": "store"}}, "template": {"metadata": {"labels": {"app": "store"}}, "spec": {"containers": [{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "2"}}}]}}}}}
steps:
  - {"at": "1m", "apply": [{"manifest": {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "medium"}, "value": 1000, "globalDefault": true}}]}
  - {"at": "2m", "apply": [{"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "new"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "new"}}, "template": {"metadata": {"labels": {"app": "new"}}, "spec": {"containers": [{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "2"}}}]}}}}}]}
