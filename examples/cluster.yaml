# A scenario in which nothing happens: three nodes, with one pod of the shop's web on each.
version: 1
name: cluster
duration: 2m
initial: running
cluster:
  nodes:
    - { name: worker, count: 3, zones: [a, b, c], labels: { pool: general }, capacity: { cpu: 2, memory: 4Gi } }
workload:
  - file: shop/web.yaml
