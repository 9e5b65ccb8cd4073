# A test for `sim shake`. It changes a Site through the old version of its kind.
version: 1
name: update
duration: 4m
cluster:
  nodes: [{ name: worker, count: 1 }]
steps:
  - { at: 1m, apply: [{ file: config/samples/blog.yaml }] }
  - at: 2m
    apply:
      - manifest: { apiVersion: web.example.com/v1beta1, kind: Site, metadata: { name: blog }, spec: { title: News, size: 2 } }
  - { at: 3m, delete: { kind: Site, name: blog } }
