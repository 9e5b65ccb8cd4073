apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: { name: blog, namespace: argocd, finalizers: [resources-finalizer.argocd.argoproj.io] }
spec:
  project: default
  destination: { name: in-cluster, namespace: blog }
  syncPolicy: { automated: { prune: true }, syncOptions: [] }
  source:
    repoURL: https://git.example/team/fleet
    path: blog
