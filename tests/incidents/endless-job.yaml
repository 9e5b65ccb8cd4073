# A proxy keeps the first Job of a CronJob running, so no other one starts.
# summary concurrencyPolicy is Forbid
# explain cronjob/backup: concurrencyPolicy is Forbid
# explain cronjob/backup: container main has ended, but proxy still runs
version: 1
name: endless-job
duration: 5m
cluster:
  nodes: [{ count: 3 }]
workload:
  - manifest:
      apiVersion: batch/v1
      kind: CronJob
      metadata: { name: backup }
      spec:
        schedule: "* * * * *"
        concurrencyPolicy: Forbid
        jobTemplate:
          spec:
            template:
              spec:
                restartPolicy: Never
                containers: [{ name: main, image: "backup:1" }, { name: proxy, image: "proxy:1" }]
behaviours:
  backup:
    exitsAfter: { constant: 5s }
    containers: { proxy: { exitsAfter: { constant: 100h } } }
