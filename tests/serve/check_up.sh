#!/usr/bin/env bash
# A check-up of a live cluster, and its fixes: sim serve --skip-waits -- bash tests/serve/check_up.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
context=$(kubectl config current-context)

run kubectl apply -f ../whatif/fragile.yaml
run sim ctl steady
refused sim whatif --context "${context}x"
has "did you mean \"$context\""
refused sim whatif --context "$context" --out "$out" --no-plots
has '^BLOCKED .* of 12 cases, and 12 with 2 fixes'

# Kustomize takes the patches, too.
cp ../whatif/fragile.yaml "$out"
printf 'namespace: default\nresources: [fragile.yaml]\ncomponents: [fixes]\n' >"$out/kustomization.yaml"
run kubectl kustomize "$out" -o "$out/fixed.yaml"
run sim whatif "$out/fixed.yaml" --no-output

refused sh "$out/fixes/apply.sh"
run sh "$out/fixes/apply.sh" --context "$context"
run sim ctl steady
run sim whatif --context "$context" --out "$out" --no-plots
has 'survives 12 of 12 cases'
refused test -e "$out/fixes/apply.sh"

# An account that can't see all kinds gets no "all is well".
run kubectl create serviceaccount viewer
run kubectl create clusterrolebinding viewer --clusterrole view --serviceaccount default:viewer
run sim ctl kubeconfig default/viewer --out "$out/viewer"
export KUBECONFIG=$out/viewer
refused sim whatif --context "$(kubectl config current-context)" --no-output --verbose
has '^UNSURE' 'nodes \(kubectl|nodes was skipped'
