#!/usr/bin/env bash
# Run with: sim serve --docker --nodes 3 --speed 5 -- bash tests/serve/world.sh
# shellcheck source=tests/serve/common.sh disable=SC2016
source "$(dirname "$0")/common.sh"
: "${DOCKER_HOST:?the server needs --docker}"
cd "$(mktemp -d "$HOME/world.XXXXXX")"
address() { sim ctl status | sed -n "s|^$1.*: http|http|p"; }
push() { run docker build -t "$1" . && run docker push "$1"; }
fetch() { curl -sS --max-time 20 "$@"; }

# Well-known images.
run docker run --name hello hello-world
has '^\[simulated\] Hello'
run docker ps --all
has '"/hello" .*Exited \(0\)'
refused docker run postgres
has POSTGRES_PASSWORD

# Unknown software says how to end it.
run docker run -d --name tests acme/tests
run docker logs tests
has 'sim ctl behave container/tests'
run sim ctl behave container/tests '{exitsAfter: 1s, exitCode: 4}'
run docker wait tests
has '^4$'

# A published port. That of the API is busy, so the container gets another.
echo one >index.html
printf 'FROM nginx\nCOPY index.html /usr/share/nginx/html/\n' >Dockerfile
push registry.example/shop:1
busy=$(sed -n 's/.*127\.0\.0\.1:\([0-9]*\).*/\1/p' "$KUBECONFIG")
run docker network create front
run docker run -d --name web --network front -p "$busy:80" registry.example/shop:1
run fetch "$(address 'container web')"
has '^one$'
run fetch -i --path-as-is "$(address 'container web')/../../../../etc/hostname"
has '404 Not Found'
run docker run --network front busybox sh -c 'wget -qO- web && ping -c 1 web'
has '^one$' ' 0% packet loss'
refused docker run busybox wget -qO- web
has 'bad address'

# A pod runs what its image says, and only what was pushed.
run kubectl create deployment shop --image registry.example/shop:1 --replicas 3
run kubectl expose deployment shop --port 80 --type NodePort
run kubectl run other-tag --image registry.example/shop:2
run kubectl run never-pushed --image registry.example/none
run docker build -t registry.example/job - <<<$'FROM busybox\nENV A=b\nUSER 1000\nCMD echo $A $(id -u); exit 3'
run docker push registry.example/job
run kubectl run job --image registry.example/job --restart Never
run sim ctl advance 1m
run kubectl get pods
has '^other-tag .*ImagePull' '^never-pushed .*ImagePull' '^job .*Error'
run kubectl logs job
has '^b 1000$'

# A moved tag reaches only the nodes that pull.
echo two >index.html
push registry.example/shop:1
for policy in IfNotPresent:one Always:two; do
    run kubectl run "page-${policy#*:}" --rm -i --restart Never --image registry.example/shop:1 \
        --image-pull-policy "${policy%:*}" -- cat /usr/share/nginx/html/index.html
    has "^${policy#*:}$"
done

# The ways in.
run fetch -i "$(address 'node port')"
has '^one$' '^x-simulated: the pod default/shop-.* on worker-. with the image registry.example/shop:1'
run kubectl get --raw /api/v1/namespaces/default/services/shop/proxy/
has '^one$'
start sh -c 'exec kubectl port-forward service/shop :80 >forwarding'
eventually 'from 127' cat forwarding
run fetch "$(grep -o '127\.0\.0\.1:[0-9]*' forwarding)"
has '^one$'
run kubectl exec -i deployment/shop -- sh -c 'command -v bash >/dev/null && exec bash || exec sh' <<<'curl -s shop'
has '^one$'

# A rewind takes back a container and its port, too.
run docker run -d --name late -P nginx
run address 'container late'
has http
run sim ctl rewind 10s
run sim ctl status
lacks 'container late'
