# One of three etcd members has a stalled disk. The controller manager loses its Lease, and a scale-up never happens.
# summary kube-controller-manager has had no leader since 193.5 s, because of a fault: disk stall
version: 1
name: "no-leader"
duration: "8m"
cluster: {"nodes": [{"name": "worker", "count": 3, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 3, "apiServers": 3, "controllerManagers": 2, "schedulers": 2}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web"}}, "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}}}}
faults:
  - {"at": "2m", "diskStall": {"components": ["etcd-1"]}}
steps:
  - {"at": "5m", "scale": {"workload": "web", "replicas": 5}}
