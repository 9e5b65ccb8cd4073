# Changes of the sample dumps. Their answers were derived from the rules of Kubernetes, without a
# simulator. `says`: facts of the gravest finding, or of the effects if there is none. `also`: facts
# anywhere in the answer. `harmed`: the complete list. `missing`: all workloads that lack pods at the end.
- { ask: shop --apply changes/api.yaml, verdict: noHarmFound, says: ["nothing changes, no pod is replaced"] }
- { ask: shop --scale deployment/shop/api=4, verdict: noHarmFound, says: ["shop/api: 2 pods added, 4 of 4 ready"] }
- ask: shop --set-image deployment/shop/api=registry.example.com/shop/api:5.3.0
  verdict: noHarmFound
  says: ["shop/api: 2 pods replaced, at least 2 always ready"]
  also: ["image exists, and starts as fast as the old one"]
- ask: shop --drain extra-a-h6n3r
  verdict: noHarmFound
  says: [extra-a-h6n3r finishes, "data/db: 1 pod replaced", "shop/web: 1 pod replaced", "media/thumbs: 1 pod replaced"]
- ask: shop --replace-nodes node.cluster.x-k8s.io/pool=extra
  verdict: noHarmFound
  says: [2 nodes replaced]
  also: [each new node has the zone]
- { ask: webhook --restart statefulset/data/db, verdict: noHarmFound, says: ["3 pods replaced, at least 2 always ready"] }
- ask: shop --lose zone/eu-1c
  verdict: harm
  also: ["data/db-2 does not come back: its volume is in eu-1c", shop/checkout stays at 2 of 3]
  missing: []
- ask: shop --restart deployment/shop/search
  verdict: harm
  says: [Service shop/search has no ready endpoint for, Recreate]
  harmed: [shop/search]
- { ask: shop --delete deployment/shop/api, verdict: harm, says: [Service shop/api has no ready endpoint any more] }
- ask: shop --apply changes/api-service.yaml
  verdict: harm
  says: [Service shop/api has no ready endpoint, no pod has the labels app.kubernetes.io/name=api]
- ask: shop --apply changes/web.yaml
  verdict: harm
  says: [shop/web falls to 1 ready pod, PodDisruptionBudget needs 2, applied before had `replicas`, edit-last-applied]
- ask: shop --delete poddisruptionbudget/shop/search --drain general-b-m4t9d
  verdict: harm
  says: [Service shop/search has no ready endpoint for]
  also: [orders-queue-1]
- { ask: shop --drain general-b-m4t9d, verdict: blocked, says: [PodDisruptionBudget shop/search needs 1 of 1, run 2 replicas] }
- ask: shop --set-image deployment/shop/checkout=registry.example.com/shop/checkout:2.32.0
  verdict: blocked
  says: [1 pod of shop/checkout stays Pending, one pod per topology.kubernetes.io/zone, "maxUnavailable: 1"]
- ask: shop --scale deployment/shop/api=12
  verdict: blocked
  says: [shop/api gets 10 of 12 pods, quota shop/compute allows requests.cpu=8]
  harmed: []
- ask: shop --apply changes/thumbs.yaml
  verdict: blocked
  says: [media/thumbs are refused, LimitRange media/containers, "is 2, but limit is 3"]
  missing: [media/thumbs]
- ask: shop --replace-nodes node.cluster.x-k8s.io/pool=general
  verdict: blocked
  says: [drain of general-b-m4t9d, PodDisruptionBudget shop/search]
- { ask: webhook --restart deployment/shop/api, verdict: noHarmFound, also: [webhook image-policy admits unchanged pods] }
- ask: webhook --set-image deployment/shop/api=registry.example.com/api:next
  verdict: unsure
  says: [webhook image-policy decides about new pods in shop]
- { ask: partial --restart deployment/shop/api, verdict: unsure, says: [the dump has no webhooks, --complete] }
- { ask: shop --restart deployment/shop/api, verdict: noHarmFound }
- ask: shop --scale deployment/media/thumbs=40
  verdict: unsure
  says: [35 of 40, 5 pods of media/thumbs stay Pending, lack CPU, unless this node pool grows]
- { ask: shop --drain general-a-7xk2p, verdict: unsure, says: [data/orders-queue-0 belongs to the MessageQueue data/orders] }
- { ask: shop --apply changes/queue.yaml, verdict: unsure, says: [controller of MessageQueue data/orders] }
- ask: gke --drain gke-demo-general-87413e3b-d4jj
  verdict: blocked
  says: ["PodDisruptionBudget shop/mailer needs 1 of 1 replicas, so its pod can't be evicted"]
  harmed: []
- { ask: gke --drain gke-demo-general-347428c3-r9rw, verdict: blocked, says: [is refused, shop/debug-shell, --drain-force] }
- { ask: gke --drain gke-demo-general-347428c3-r9rw --drain-force, verdict: harm, says: [shop/debug-shell is lost permanently] }
- ask: gke --lose zone/europe-west4-c
  verdict: harm
  also: [data/orders-db-2 does not come back, monitoring/prometheus-0 does not come back, topology spread, lacks CPU]
  missing: [batch/reindex-2026-12, monitoring/prometheus, shop/thumbs]
