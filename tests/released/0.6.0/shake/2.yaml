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
duration: 25m
expectations: []
faults:
- at: 15m
  client:
    meets: lostAnswer
    request:
      after: 0
      name: log-*
      resource: configmaps
      verb: delete
name: site-2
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
- at: 15m
  delete:
    kind: Site
    name: blog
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
