#!/usr/bin/env bash
# Installs FOLDER/app.yaml, applies all patches of its check-up, drains each node, and undoes the patches.
# Inside `.ci/cluster run`: check_up.sh SIM FOLDER
set -euo pipefail
shopt -s nullglob
: "${KUBECONFIG:?run this script inside .ci/cluster run}"
sim=$1
cd "$2"

k() { kubectl --context test --namespace drawn "$@"; }
specs() { k get deployments,statefulsets,pdb -o jsonpath='{range .items[*]}{.kind} {.metadata.name} {.spec}{"\n"}{end}'; }
settle() {
    for workload in $(k get deployments,statefulsets -o name); do k rollout status "$workload" --timeout 2m >/dev/null; done
    for job in $(k get jobs -o name); do k wait "$job" --for condition=Complete --timeout 2m; done
}

k create namespace drawn
trap 'k uncordon worker-{1..3}; k delete namespace drawn' EXIT
k apply -f app.yaml
settle
specs >before
"$sim" whatif --context test --out out --no-plots || [ $? = 1 ]

for script in out/*/apply.sh out/questions/*/apply.sh; do sh "$script" --context test; done
if specs | cmp -s - before; then echo "no patch has changed anything" >&2 && exit 1; fi
for node in worker-{1..3}; do
    settle
    k drain "$node" --ignore-daemonsets --timeout 2m >/dev/null
    k uncordon "$node"
done

for script in out/questions/*/undo.sh out/*/undo.sh; do sh "$script" --context test; done
specs | diff before - >&2
