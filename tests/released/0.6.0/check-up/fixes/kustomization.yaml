apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
# A namePrefix or nameSuffix renames this object. If apply.sh has created it, delete that copy.
- poddisruptionbudget.default.web.yaml
patches:
- path: deployment.default.web.yaml
  target: {"kind":"Deployment","name":"web"}
