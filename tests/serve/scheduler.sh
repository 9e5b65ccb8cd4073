#!/usr/bin/env bash
# kube-scheduler in place of the simulated one: sim serve --without scheduler -- bash tests/serve/scheduler.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"

# Creates a pod that fills most of a node. The arguments are its name and its priority class.
large() {
    run kubectl run "$1" --image large:1 --override-type strategic --overrides '{"spec": {"priorityClassName": "'"$2"'",
        "containers": [{"name": "'"$1"'", "resources": {"requests": {"cpu": "3"}}}]}}'
}

run kubectl create priorityclass low --value 1
run kubectl create priorityclass high --value 1000
for number in 1 2 3; do large "low-$number" low; done
run sim ctl advance 10s
run kubectl get pods -o wide
counts 3 ' Pending .*<none> +<none> +<none> +<none>$'

start kube-scheduler --kubeconfig "$KUBECONFIG" --secure-port 0
run kubectl wait pods --all --for condition=Ready --timeout 60s
run kubectl get pods -o wide
has worker-1 worker-2 worker-3
run kubectl -n kube-system get lease kube-scheduler -o 'jsonpath={.spec.holderIdentity}'
has '_[0-9a-f-]{36}$'

large waiting low
eventually 'FailedScheduling .*0/3 nodes are available: 3 Insufficient cpu' kubectl events --for pod/waiting
eventually '^Unschedulable$' kubectl get pod waiting -o 'jsonpath={.status.conditions[0].reason}'

large urgent high
run kubectl wait pod/urgent --for condition=Ready --timeout 60s
eventually 'Preempted +Pod/low-' kubectl events
run kubectl get pods
counts 2 '^low-. +1/1 +Running'
has '^waiting +0/1 +Pending'
