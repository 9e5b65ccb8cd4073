apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: { name: teams, namespace: argocd }
spec:
  generators:
    - git: { repoURL: "https://git.example/team/fleet.git", directories: [{ path: teams/* }] }
  template:
    metadata: { name: "{{path.basename}}" }
    spec:
      source: { repoURL: "https://git.example/team/fleet.git", targetRevision: HEAD, path: "{{path}}" }
      destination: { name: in-cluster, namespace: "{{path.basename}}" }
      syncPolicy: { automated: { prune: true }, syncOptions: [CreateNamespace=true] }
