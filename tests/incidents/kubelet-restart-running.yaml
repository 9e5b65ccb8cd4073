# A kubelet restarts under a pod that has run from the start.
# summary Cause: kubelet down on worker-1
# summary 124 failed from
# explain api: because of a fault: kubelet down on worker-1
version: 1
name: "kubelet-restart-running"
duration: "4m"
cluster: {"kubernetesVersion": "1.34", "nodes": [{"name": "worker", "count": 1, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "api"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "api"}}, "template": {"metadata": {"labels": {"app": "api"}}, "spec": {"containers": [{"name": "main", "image": "app:1", "readinessProbe": {"httpGet": {"path": "/", "port": 80}, "periodSeconds": 20}}]}}}}}
  - {"manifest": {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "api"}, "spec": {"selector": {"app": "api"}, "ports": [{"port": 80}]}}}
initial: "running"
traffic:
  - {"service": "api", "rate": "20/s", "start": "1m"}
faults:
  - {"at": "2m", "for": "3s", "kubeletDown": {"nodes": ["worker-1"]}}
