apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: { name: vendor, namespace: argocd }
spec:
  source: { repoURL: "https://git.example/vendor/tool.git", targetRevision: v1.0, path: deploy }
  destination: { name: in-cluster, namespace: vendor }
