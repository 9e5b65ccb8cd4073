# The controller manager is down while a CronJob is due.
# summary 360.0 s: kube-controller-manager had no leader from 180.0 s
# explain cronjob/report: because of a fault: kill of controller-manager-1
version: 1
name: "cron-misses"
duration: "12m"
cluster: {"nodes": [{"name": "worker", "count": 1, "capacity": {"cpu": 4, "memory": "16Gi"}}], "controlPlane": {"etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1}}
workloadAt: "30s"
workload:
  - {"manifest": {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report"}, "spec": {"schedule": "*/2 * * * *", "jobTemplate": {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "app:1"}]}}}}}}}
behaviours: {"report": {"exitsAfter": {"constant": "5s"}}}
faults:
  - {"at": "3m", "for": "6m", "kill": ["controller-manager-1"]}
