cluster:
  controlPlane:
    zones:
    - control-plane
  nodes:
  - capacity: {}
    count: 3
    name: worker
    zones:
    - a
    - b
    - c
duration: 15m
expectations: []
faults:
- at: 5m
  client:
    meets: lostAnswer
    request:
      after: 0
      name: log-*
      resource: configmaps
      verb: create
name: site-1
seed: 1
served:
  stepwise: false
  without: []
steps:
- apply:
  - manifest:
      apiVersion: example.com/v1
      kind: Site
      metadata:
        name: blog
      spec:
        title: Blog
  at: 5m
version: 1
workload:
- manifest:
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata:
      name: sites.example.com
    spec:
      group: example.com
      names:
        kind: Site
        plural: sites
      scope: Namespaced
      versions:
      - name: v1
        schema:
          openAPIV3Schema:
            type: object
            x-kubernetes-preserve-unknown-fields: true
        served: true
        storage: true
        subresources:
          status: {}
workloadAt: 30s
