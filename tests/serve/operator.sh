#!/usr/bin/env bash
# An operator written with kopf: sim serve --skip-waits -- bash tests/serve/operator.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"

run kubectl apply -f examples/crd.yaml
run kubectl wait crd/sites.example.com --for condition=Established --timeout 60s
start kopf run --all-namespaces examples/site_operator.py
run kubectl apply -f examples/site.yaml
run kubectl wait site/blog --for 'jsonpath={.status.create.deployment}=blog' --timeout 60s
run kubectl rollout status deployment/blog --timeout 60s
run kubectl get site blog -o 'jsonpath={.metadata.finalizers}'
has KopfFinalizerMarker

run kubectl patch site blog --type merge --patch '{"spec": {"replicas": 3}}'
run kubectl wait deployment/blog --for 'jsonpath={.status.readyReplicas}=3' --timeout 60s

run kubectl delete site blog --timeout 60s
eventually 'Closed +Site/blog' kubectl events
eventually '^No resources found' kubectl get deployments,replicasets,pods
