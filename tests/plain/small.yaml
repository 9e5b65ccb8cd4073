version: 1
name: small
duration: 1m
initial: running
cluster:
  nodes: [{ name: small, count: 2, capacity: { cpu: 1 } }]
