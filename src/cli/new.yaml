# A scenario: a cluster, its workload, what happens to them, and what is expected. Run it with
#
#   sim run NAME.yaml
#
# `sim schema FIELD` explains a field. `sim new --help` shows every kind of step, fault and expectation.
# Durations have units: 90s, 5m30s, 250ms.
version: 1
name: "NAME"
description: A node reboots while a Deployment is scaled up. Requests fail until its loss is noticed.

# How much time to simulate. The same scenario and seed give the same run; for another run use --seed.
duration: 6m
seed: 1

cluster:
  # The release of Kubernetes that all components follow.
  kubernetesVersion: "RELEASE"
  # Groups of identical nodes: worker-1 to worker-4, assigned to the zones in turn.
  nodes:
    - name: worker
      count: 4
      zones: [a, b]
      capacity: { cpu: 4, memory: 16Gi }
  # How many instances of each control-plane component run. These are the defaults.
  controlPlane: { etcd: 3, apiServers: 2, controllerManagers: 2, schedulers: 2 }

# Kubernetes manifests, applied at this time. Use `file: web.yaml` instead of `manifest:` to read them from a file.
workloadAt: 30s
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        replicas: 4
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec:
            containers:
              - name: nginx
                image: nginx:1.29
                ports: [{ containerPort: 80 }]
                resources: { requests: { cpu: 500m, memory: 256Mi } }
                readinessProbe: { httpGet: { path: /, port: 80 }, periodSeconds: 5 }
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: web }
      spec: { selector: { app: web }, ports: [{ port: 80 }] }

# How the containers of a workload behave: here, how long they take to become ready.
behaviours:
  web: { readyAfter: { constant: 2s } }

# Clients of a Service: 20 requests per second, with a timeout of one second.
traffic:
  - { service: web, rate: 20/s, timeout: 1s, start: 1m30s }

# What operators do with kubectl. Other steps: drain, cordon, uncordon, setImage, delete, apply.
steps:
  - { at: 1m30s, scale: { workload: web, replicas: 6 } }

# What fails, when, and for how long. Some other faults: powerLoss, kill, freeze, partition, slowLink, slowDisk,
# registryDown, containerCrash. `sim schema faults` explains them all.
faults:
  - { at: 2m, for: 60s, reboot: { nodes: [worker-2] } }

# What must hold. `sim run` exits with status 1 if an expectation fails. Each has one time: `by` (at this time),
# `within` (at this time after a fault), `always`, `never`, `eventually` or `atEnd`.
expectations:
  - { by: 1m30s, pods: { workload: web, state: ready, atLeast: 4 } }
  - within: { fault: 0, limit: 3m }
    pods: { workload: web, state: ready, atLeast: 6 }
  - { atEnd: true, failedRequests: { traffic: 0, atMost: 10% } }
