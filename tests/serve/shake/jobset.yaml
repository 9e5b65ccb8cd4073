# A driver and its workers, for the JobSet operator.
apiVersion: jobset.x-k8s.io/v1alpha2
kind: JobSet
metadata: { name: train }
spec:
  replicatedJobs:
    - name: driver
      template:
        spec:
          template:
            spec:
              containers: [{ name: main, image: busybox, command: [sleep, infinity] }]
    - name: workers
      template:
        spec:
          parallelism: 2
          completions: 2
          template:
            spec:
              containers: [{ name: main, image: busybox, command: [sleep, infinity] }]
