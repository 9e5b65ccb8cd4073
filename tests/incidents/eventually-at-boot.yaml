# Nothing happens, but the expectation holds, because a node is not Ready while it boots.
# summary "eventually: worker-1 is not ready" passed only while the cluster was starting
version: 1
name: "eventually-at-boot"
duration: "3m"
cluster: {"nodes": [{"name": "worker", "count": 1, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}}}}
expectations:
  - {"eventually": true, "nodeReady": {"node": "worker-1", "ready": false}}
