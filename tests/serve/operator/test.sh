#!/usr/bin/env bash
# Tests guarded_operator.py with the rights of role.yaml, or of the file in the first argument.
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/../common.sh"

run kubectl apply -f examples/crd.yaml -f "${1:-operator/role.yaml}"
run kubectl wait crd/sites.example.com --for condition=Established
run kubectl create configmap limits --from-literal replicas=4
folder=$(dirname "$KUBECONFIG")
run openssl req -x509 -newkey rsa:2048 -nodes -keyout "$folder/key" -out "$folder/crt" -subj /CN=operator \
    -addext subjectAltName=IP:127.0.0.1
run sim ctl kubeconfig site-operator --out "$folder/operator"
start env KUBECONFIG="$folder/operator" CERTIFICATES="$folder" \
    kopf run --standalone --namespace default operator/guarded_operator.py
for kind in mutating validating; do
    eventually 'url: https://127.0.0.1' kubectl get "${kind}webhookconfigurations" -o yaml
done

# The mutating webhook names the owner, and the operator creates the Deployment.
run kubectl create -f examples/site.yaml -o yaml
has 'example.com/owner: clustersim'
eventually '^2$' kubectl get deployment blog -o 'jsonpath={.status.readyReplicas}'

# The validating webhook keeps the limit, within which the Deployment follows.
refused kubectl patch site blog --type merge --patch '{"spec": {"replicas": 5}}'
has 'admission webhook "limit.sites.example.com" denied the request: at most 4 replicas'
run kubectl patch site blog --type merge --patch '{"spec": {"replicas": 4}}'
run kubectl wait deployment/blog --for 'jsonpath={.status.readyReplicas}=4' --timeout 20s
