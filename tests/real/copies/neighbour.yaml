# Pods of someone else. With its original priority, web in crowded.yaml would preempt one of them.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: { name: neighbour }
value: -1000
---
apiVersion: v1
kind: Pod
metadata: { name: neighbour-1 }
spec:
  nodeName: worker-1
  priorityClassName: neighbour
  containers: [{ name: neighbour, image: "pause:1", resources: { requests: { cpu: 500m } } }]
---
apiVersion: v1
kind: Pod
metadata: { name: neighbour-2 }
spec:
  nodeName: worker-2
  priorityClassName: neighbour
  containers: [{ name: neighbour, image: "pause:1", resources: { requests: { cpu: 500m } } }]
