# Two teams share 64 GPUs. Each may borrow what the other does not use, and takes back what it has lent.
apiVersion: kueue.x-k8s.io/v1beta2
kind: ResourceFlavor
metadata: { name: h100 }
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata: { name: research }
spec:
  namespaceSelector: {}
  cohortName: company
  preemption: { reclaimWithinCohort: Any }
  resourceGroups:
    - coveredResources: [nvidia.com/gpu]
      flavors: [{ name: h100, resources: [{ name: nvidia.com/gpu, nominalQuota: 32 }] }]
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata: { name: product }
spec:
  namespaceSelector: {}
  cohortName: company
  preemption: { reclaimWithinCohort: Any }
  resourceGroups:
    - coveredResources: [nvidia.com/gpu]
      flavors: [{ name: h100, resources: [{ name: nvidia.com/gpu, nominalQuota: 32 }] }]
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata: { name: research }
spec: { clusterQueue: research }
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata: { name: product }
spec: { clusterQueue: product }
