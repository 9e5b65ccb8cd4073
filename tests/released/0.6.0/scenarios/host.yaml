version: 1
name: host
description: A Docker host restarts a failing container, and loses power.
duration: 30s
docker: {}
steps:
  - { at: 0s, run: "docker run -d --name job --restart on-failure:1 busybox sh -c 'sleep 2; exit 1'" }
  - { at: 1s, run: docker run -d --name web --restart always nginx }
traffic: [{ service: web, rate: 5/s, start: 5s }]
faults: [{ at: 15s, for: 5s, powerLoss: {} }]
expectations:
  - { atEnd: true, container: { name: web, state: running } }
