# Each kubelet rejects the pods of a Deployment, whose controller creates them again.
# summary BLOCKED: default/web got no ready pod
# summary kubelets have refused
# summary (SysctlForbidden)
# explain deployment/web: kubelets have refused
version: 1
name: rejected-pods
duration: 30s
cluster:
  nodes: [{name: worker, count: 2}]
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          securityContext: {sysctls: [{name: net.core.somaxconn, value: "1024"}]}
          containers: [{name: main, image: "web:1", resources: {requests: {cpu: 100m}}}]
