# A kubelet that may send 5 requests per second falls behind with the statuses of many short pods.
# summary worker-1 has clientQps 5, so the statuses of its pods waited up to 20.0 s
version: 1
name: "kubelet-rate-limit"
duration: "8m"
cluster: {"nodes": [{"name": "worker", "count": 1, "capacity": {"cpu": 32, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}, "timings": {"kubelet": {"clientQps": 5, "clientBurst": 10}}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "build"}, "spec": {"parallelism": 100, "completions": 300, "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "app:1"}]}}}}}
behaviours: {"build": {"exitsAfter": {"constant": "20s"}}}
