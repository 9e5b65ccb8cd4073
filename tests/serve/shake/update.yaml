version: 1
name: update
duration: 4m
cluster:
  nodes: [{ name: worker, count: 1 }]
workload: [{ file: manifests/crd.yaml }]
steps:
  - { at: 1m, apply: [{ file: manifests/site.yaml }] }
  - { at: 2m, patch: { kind: Site, name: blog, fields: { spec: { title: News } } } }
  - { at: 3m, apply: [{ file: manifests/site.yaml }] }
