# A drain gives up on a pod that a budget protects.
# summary waits for the PodDisruptionBudget default/api-budget
# explain step/1: waits for the PodDisruptionBudget default/api-budget
# explain api: api-budget has minAvailable 1
version: 1
name: "drain-timeout"
duration: "5m"
cluster: {"nodes": [{"name": "worker", "count": 1, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "api"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "api"}}, "template": {"metadata": {"labels": {"app": "api"}}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}}}}
  - {"manifest": {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "api-budget"}, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "api"}}}}}
steps:
  - {"at": "1m", "drain": "worker-1", "drainTimeout": "1m"}
