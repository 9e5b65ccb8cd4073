# The API server accepts a volume that no kubelet mounts.
# warning the volume pages has the type gitRepo
# summary which kubelets don't mount since Kubernetes 1.33
# explain deployment/web: has the type gitRepo
version: 1
name: git-repo-volume
duration: 2m
cluster:
  nodes: [{name: worker, count: 2}]
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          volumes: [{name: pages, gitRepo: {repository: "https://git.example/team/pages.git"}}]
          containers: [{name: main, image: "web:1", volumeMounts: [{name: pages, mountPath: /pages}]}]
