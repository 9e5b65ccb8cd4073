# A pod writes more than the sizeLimit of its only volume.
# explain cache: Usage of EmptyDir volume "tmp" exceeds the limit "1Gi"
version: 1
name: "empty-dir-size"
duration: "6m"
cluster: {"nodes": [{"name": "worker", "count": 1, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "cache"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "cache"}}, "template": {"metadata": {"labels": {"app": "cache"}}, "spec": {"containers": [{"name": "main", "image": "app:1", "volumeMounts": [{"name": "tmp", "mountPath": "/scratch"}]}], "volumes": [{"name": "tmp", "emptyDir": {"sizeLimit": "1Gi"}}]}}}}}
behaviours: {"cache": {"storage": {"leak": {"growth": "1Gi", "per": "1m"}}}}
expectations:
  - {"atEnd": true, "pods": {"workload": "cache", "state": "failed", "atLeast": 1}}
