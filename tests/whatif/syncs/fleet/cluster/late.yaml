apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: late, namespace: flux-system }
spec:
  interval: 1m
  path: ./late
  prune: true
  sourceRef: { kind: GitRepository, name: flux-system }
  dependsOn: [{ name: web }]
