#!/usr/bin/env bash
# The life of a Helm release: sim serve --skip-waits -- bash tests/serve/helm.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"
wait=(--namespace shop --wait --timeout 60s)
state() { run kubectl -n shop get deployment,statefulset,job,service,pvc,site,configmap -o wide; }

run helm install shop ./chart --create-namespace "${wait[@]}"
has '^STATUS: deployed'
state
has '^deployment.apps/shop +2/2 .* shop:1 ' '^statefulset.apps/db +1/1' '^job.batch/migrate-1 +Complete' \
    '^service/shop +LoadBalancer .* 80:3[0-9]{4}/TCP' '^persistentvolumeclaim/data +Bound' \
    '^site.example.com/shop +2' '^configmap/banner'

run helm test shop --namespace shop --timeout 60s
has '^Phase: +Succeeded'

run helm upgrade shop ./chart --set image=shop:2,replicas=3,banner=false "${wait[@]}"
state
has '^deployment.apps/shop +3/3 .* shop:2 ' '^job.batch/migrate-2 +Complete' '^site.example.com/shop +3'
lacks '^configmap/banner'

run helm rollback shop 1 "${wait[@]}"
state
has '^deployment.apps/shop +2/2 .* shop:1 ' '^site.example.com/shop +2' '^configmap/banner'

# As Helm 3 did it: with patches, and by polling.
run helm upgrade shop ./chart --set image=shop:3 --server-side=false --namespace shop --wait=legacy --timeout 60s
state
has '^deployment.apps/shop .* shop:3 '

# The API server refuses the value, so the upgrade fails.
refused helm upgrade shop ./chart --set replicas=0 --no-hooks "${wait[@]}"
has 'spec.replicas.*greater than or equal to 1'
run helm history shop --namespace shop
has '^3\s.*superseded.*Rollback to 1' '^4\s.*deployed' '^5\s.*failed'

run helm uninstall shop "${wait[@]}"
state
lacks '^(deployment|statefulset|service|persistentvolumeclaim|site)'
run kubectl -n shop wait pods -l app --for delete --timeout 60s
