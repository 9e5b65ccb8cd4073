#!/usr/bin/env bash
set -euo pipefail
cd "$(dirname "$0")"
kubectl apply -f crd.yaml
kubectl wait crd/sites.example.com --for condition=Established
kopf run --all-namespaces site_operator.py &
trap 'kill $!' EXIT

# A Site gets its Deployment, which follows its spec.
kubectl apply -f site.yaml
kubectl wait site/blog --for 'jsonpath={.status.create.deployment}=blog' --timeout 60s
kubectl patch site blog --type merge --patch '{"spec": {"replicas": 3}}'
kubectl wait deployment/blog --for 'jsonpath={.status.readyReplicas}=3'

# It is fully available again seven minutes after the loss of a node.
sim ctl lose node/worker-1
sim ctl advance 7m
kubectl wait deployment/blog --for 'jsonpath={.status.readyReplicas}=3'

# The finalizer lets the operator see the deletion. The garbage collector does the rest.
kubectl delete site blog --timeout 30s
kubectl wait deployment/blog --for delete
until kubectl events | grep 'Closed *Site/blog'; do ((SECONDS < 120)); sleep 1; done
