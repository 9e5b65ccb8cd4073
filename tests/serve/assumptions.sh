#!/usr/bin/env bash
# Run with: sim serve --docker --nodes 1 --speed 20 -- bash tests/serve/assumptions.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"
: "${DOCKER_HOST:?the server needs --docker}"

# Each image gets one warning, and its advice works on a node that has pulled it.
run kubectl run typo --image acme/typo:1 --dry-run=server
has 'assumes that the image acme/typo:1 exists'
run kubectl create deployment typo --image acme/typo:1
has 'sim ctl remove-image acme/typo:1'
run kubectl create cronjob again --image docker.io/acme/typo:1 --schedule @yearly
lacks Warning
run kubectl set image cronjob/again again=acme/typo:2
has 'remove-image acme/typo:2'
run kubectl run web --image nginx --port 80 --expose
lacks Warning
run sim ctl advance 30s
has '<invalid>'
run sim ctl remove-image acme/typo:1
run kubectl delete pod --selector app=typo --wait=false
run sim ctl advance 30s
lacks '<invalid>'
run kubectl get pods
has '^typo-.*ImagePull'
refused docker pull acme/typo:1
run docker create acme/tool
has 'sim ctl remove-image acme/tool'
run docker pull acme/tool
lacks WARNING

# An Ingress has a port, with an assumed controller or an installed one.
run kubectl create ingress web --class nginx --rule 'shop.example/*=web:80'
url=$(sim ctl status | sed -n 's/^ingress: //p')
has "curl -H 'Host: shop.example' $url/"
visit() { curl -isS --max-time 20 -H "Host: $1" "$url"; }
run visit shop.example
has '200 OK' 'the pod default/web'
run visit other.example
has '404 Not Found'
run kubectl create -f - <<<'{"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
    "metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}}'
run kubectl create ingress other --class ngnix --rule 'other.example/*=web:80'
has 'no controller serves'
run visit other.example
has '404 Not Found'
run kubectl create deployment controller --image registry.k8s.io/ingress-nginx/controller:v1 --replicas 0
refused visit shop.example
run kubectl scale deployment controller --replicas 1
eventually '200 OK' visit shop.example

# A client that waits for a command which is not simulated fails.
unsimulated() {
    local status=0
    output=$(timeout 50 "$@" 2>&1) || status=$?
    [[ $status == 1 || $status == 127 ]] || fail "$* ended with $status"
    has 'is not simulated'
    lacks '^later|timed out'
}
for policy in Always OnFailure Never; do
    unsimulated kubectl run "${policy,,}" -i --rm --restart $policy --image python:3 -- python -V </dev/null
done
unsimulated kubectl run midway --attach --image busybox -- sh -c 'wget -qO- web; sleep 10; awk 1; echo later'
has 'the pod default/web'
unsimulated kubectl attach midway
unsimulated kubectl debug web -i --image busybox <<<'awk 1; echo later'
unsimulated kubectl exec web -- sh -c 'until nginx -t; do sleep 1; done; echo later'
unsimulated docker run --rm acme/tool check
unsimulated docker run --rm busybox sh -c 'awk 1 | cat; echo later'

run docker run -d --name idle --user 700 busybox sleep 1d
unsimulated docker exec idle sh -c 'awk 1; echo later'
run docker exec --user root idle ps aux
has '^ +1 700 +0:00 sleep 1d$' ' root +0:00 ps aux$'

run docker run -d --name tool acme/tool
unsimulated docker attach --no-stdin tool
run docker ps --filter name=tool
has ' Up '

# The output names what it leaves out.
run kubectl run load --image polinux/stress -- stress --vm 1
has 'cannot run the command of the container load'
run kubectl run bare --image gcr.io/distroless/static --command -- /app
run sim ctl advance 30s
refused kubectl exec bare -- sh -c true
has 'executable file not found'
run kubectl exec web -- sh -c 'env; ls -l /usr/share/nginx/html'
has 'variables that the image .* left out' '^total 4$' 'a question mark stands for'
run kubectl exec web -- curl -sv web
has '^\* +Trying [0-9.]+:80' '^< HTTP/1.1 200 OK' 'headers of a response are left out'
run kubectl get nodes -o wide
has 'containerd://simulated'
run kubectl explain service.spec
has 'descriptions of built-in kinds'
run kubectl create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
    "spec": {"storageClassName": "gp3", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}'
has 'no StorageClass gp3'
run kubectl exec midway -- wget -O page web
has "^'page' saved$"
