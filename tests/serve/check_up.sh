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
has '^BLOCKED .* 3 of 3 workloads are at risk, and 2 with' 'Can default/api run twice'

specs() { kubectl get deployments,pdb -o jsonpath='{.items[*].spec}'; }
before=$(specs)
folders=("$out/fixes" "$out"/questions/*)
refused sh "$out/fixes/apply.sh"
refused kubectl apply -f "$out/fixes/poddisruptionbudget.default.web.yaml"
run diff <(printf %s "$before") <(specs)

# The next deployment of the original works.
run sh "$out/fixes/apply.sh" --context "$context" --dry-run=server
run sh "$out/fixes/apply.sh" --context "$context"
run kubectl apply -f ../whatif/fragile.yaml
run diff <(printf %s "$before") <(specs)

for folder in "${folders[@]}"; do run sh "$folder/apply.sh" --context "$context"; done
run sim ctl steady
run sim whatif --context "$context" --out "$out" --no-plots
has '3 of 3 workloads are ok'
refused test -e "$out/fixes/apply.sh"

# The way back outlives the next check-up. Each apply.sh that ran in another second has made a copy.
for folder in "${folders[@]}"; do
    copies=("$folder"/undo-*.sh)
    run sh "${copies[0]}" --context "$context"
done
run diff <(printf %s "$before") <(specs)

# Kustomize takes the patches, too, also in an overlay that changes the names.
overlay=$out/overlay
mkdir "$overlay"
cp ../whatif/fragile.yaml "$overlay"
printf 'namespace: shop\nnamePrefix: prod-\nnameSuffix: -v2\nresources: [fragile.yaml]\n' >"$overlay/kustomization.yaml"
run kubectl kustomize "$overlay" -o "$out/all.yaml"
refused sim whatif "$out/all.yaml" --out "$overlay/out" --no-plots
echo 'components: [out/fixes' ,out/questions/deployment.shop.prod-{api,cart}-v2 ']' >>"$overlay/kustomization.yaml"
run kubectl kustomize "$overlay" -o "$out/fixed.yaml"
run sim whatif "$out/fixed.yaml" --no-output

for name in api cart; do run kubectl delete deployment,service "$name"; done
run kubectl delete pdb web
run sim ctl steady

# An account that can't see all kinds gets no "all is well".
run kubectl create serviceaccount viewer
run kubectl create clusterrolebinding viewer --clusterrole view --serviceaccount default:viewer
run sim ctl kubeconfig default/viewer --out "$out/viewer"
export KUBECONFIG=$out/viewer
refused sim whatif --context "$(kubectl config current-context)" --no-output --verbose
has '^UNSURE' 'nodes \(kubectl|nodes was skipped'
