#!/usr/bin/env bash
# Uses patches rightly and wrongly: sim serve --skip-waits -- bash tests/serve/patches.sh FOLDER
# Each folder in FOLDER is a chart with one object, and has a patch.yaml for it.
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"
context=$(kubectl config current-context)

state() {
    kubectl get -f "$original" -o jsonpath='{.metadata.labels}{.metadata.finalizers}{.spec}{.webhooks}{.value}'
}

remove() {
    run kubectl patch -f "$original" --type merge --patch '{"metadata":{"finalizers":null}}'
    run "$@"
}

for case in "$1"/*; do
    original=$case/templates/original.yaml
    command=$(sed -n 's/^# \(kubectl .*\)/\1/p' "$case/patch.yaml")
    command=${command/--context NAME/--context $context}
    echo "$command"

    run kubectl apply -f "$original"
    before=$(state)
    refused kubectl apply -f "$case/patch.yaml"
    refused kubectl apply -f "$case/patch.yaml" --server-side --force-conflicts --validate=false
    run diff <(printf %s "$before") <(state)
    if [[ $command == *--local* ]]; then
        run sh -c "${command/FILE/$original}"
        remove kubectl delete -f "$original"
        continue
    fi
    run sh -c "$command"
    run kubectl apply -f "$original"
    remove kubectl delete -f "$original"

    # Helm 4 applies on the server, as Flux does.
    run helm install case "$case"
    run sh -c "$command"
    run helm upgrade case "$case" --force-conflicts
    remove helm uninstall case
    run kubectl wait -f "$original" --for delete
done

# The scripts of a check-up leave no conflict.
chart=$1/check-up
mkdir -p "$chart/templates"
cp "$1/0/Chart.yaml" "$chart"
cp ../whatif/fragile.yaml "$chart/templates"
run helm install fragile "$chart"
run sim ctl steady
refused sim whatif --context "$context" --out "$1/out" --no-plots
for script in "$1"/out/fixes/{apply,undo,apply}.sh "$1"/out/questions/*/apply.sh; do
    run sh "$script" --context "$context"
    lacks warning
done
run helm upgrade fragile "$chart"
run helm upgrade fragile "$chart" --server-side=false
