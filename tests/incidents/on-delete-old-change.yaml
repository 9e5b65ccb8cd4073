# A StatefulSet with OnDelete gets a bad image. Nothing happens until a drain.
# summary updateStrategy OnDelete, so the change at 60.0 s
# explain broker: had no effect until an old pod was deleted at 540.0 s
version: 1
name: "on-delete-old-change"
duration: "12m"
cluster: {"nodes": [{"name": "worker", "count": 2, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}, "images": {"list": {"app:2": {"missing": true}}}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "broker"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "broker"}}, "template": {"metadata": {"labels": {"app": "broker"}}, "spec": {"containers": [{"name": "main", "image": "app:1"}], "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["worker-1"]}]}}]}}}}, "serviceName": "broker", "updateStrategy": {"type": "OnDelete"}}}}
steps:
  - {"at": "1m", "setImage": {"workload": "broker", "image": "app:2"}}
  - {"at": "9m", "drain": "worker-1"}
