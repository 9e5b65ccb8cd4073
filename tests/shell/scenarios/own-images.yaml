version: 1
name: own-images
description: Pods and Docker read what the scenario states about an image.
duration: 2m
cluster:
  nodes: [{ count: 1 }]
  images:
    list:
      shop/web:1: { contents: { like: "nginx:alpine", user: "101" } }
      shop/api:1: { contents: { requires: [DATABASE_URL], lacks: [sh, curl] } }
docker: {}
workload:
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: unset }
      spec: { containers: [{ name: api, image: "shop/api:1" }] }
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: set }
      spec: { containers: [{ name: api, image: "shop/api:1", env: [{ name: DATABASE_URL, value: db }] }] }
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: user }
      spec: { securityContext: { runAsNonRoot: true }, containers: [{ name: web, image: "shop/web:1" }] }
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: root }
      spec: { securityContext: { runAsNonRoot: true }, containers: [{ name: web, image: nginx }] }
steps:
  - { at: 0s, run: "docker run -d --name unset shop/api:1" }
  - { at: 20s, run: "docker run -d --name set -e DATABASE_URL=db shop/api:1" }
expectations:
  - { atEnd: true, pods: { workload: unset, atMost: 0 } }
  - { atEnd: true, pods: { workload: set, atLeast: 1 } }
  - { atEnd: true, pods: { workload: user, atLeast: 1 } }
  - { atEnd: true, pods: { workload: root, state: pending, reason: CreateContainerConfigError, atLeast: 1 } }
  - { atEnd: true, container: { name: unset, state: exited } }
  - { atEnd: true, container: { name: set, state: running } }
