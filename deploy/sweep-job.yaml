# A sweep in 8 shards as an Indexed Job. Build the image with deploy/Dockerfile, and run
# `sim merge /results` with the same volume when the Job has ended.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: sweep-results
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: sweep
spec:
  completionMode: Indexed
  # The same number as in --shard.
  completions: 8
  parallelism: 8
  backoffLimitPerIndex: 3
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{ type: DisruptionTarget, status: "True" }]
      # A seed failed. The shard is complete, and would give the same result again.
      - action: FailIndex
        onExitCodes: { operator: In, values: [1] }
      # The scenario or the command line is wrong.
      - action: FailJob
        onExitCodes: { operator: In, values: [2] }
  template:
    spec:
      restartPolicy: Never
      securityContext: { fsGroup: 65532 }
      containers:
        - name: sim
          image: registry.example.com/clustersim:0.6.0
          args: [sweep, node-failure, --seeds=0..10000, "--shard=$(INDEX)/8", --jobs=2, --out=/results]
          env:
            - name: INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['batch.kubernetes.io/job-completion-index']" }
          resources:
            requests: { cpu: "2", memory: 1Gi }
          volumeMounts: [{ name: results, mountPath: /results }]
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: sweep-results }
