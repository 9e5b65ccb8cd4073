version: 1
name: every-metric
seed: 1
duration: 5m
cluster:
  nodes:
    - { name: worker, count: 2 }
    - { name: gpu, count: 1, capacity: { extended: { nvidia.com/gpu: 2 } } }
workload: [{ file: app.yaml }]
behaviours: { train: { exitsAfter: 60s, exitCode: 0 } }
traffic: [{ service: api, rate: 5/s, start: 40s }]
faults: [{ at: 50s, containerCrash: { workload: api } }]
steps:
  - at: 1m
    apply:
      - manifest:
          apiVersion: batch/v1
          kind: Job
          metadata: { name: train }
          spec:
            template:
              spec:
                restartPolicy: Never
                containers: [{ name: main, image: "train:1", resources: { limits: { nvidia.com/gpu: 1 } } }]
  - { at: 2m, restart: { workload: api } }
  - { at: 4m, drain: worker-1 }
