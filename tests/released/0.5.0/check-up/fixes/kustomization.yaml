apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- poddisruptionbudget.default.web.yaml
patches:
- path: deployment.default.web.yaml
  target: {"kind":"Deployment","name":"web"}
