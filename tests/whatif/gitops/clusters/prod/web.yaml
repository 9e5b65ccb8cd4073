apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: web, namespace: flux-system }
spec:
  interval: 10m
  sourceRef: { kind: GitRepository, name: flux-system }
  path: ./apps/web
  prune: true
  targetNamespace: shop
  dependsOn: [{ name: settings }]
  postBuild: { substituteFrom: [{ kind: ConfigMap, name: cluster }] }
