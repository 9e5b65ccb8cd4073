#!/usr/bin/env bash
# The docker client on the two hosts of hosts.json.
: "${DOCKER_HOST_WEB:?run this script as the command of sim serve hosts.json}"
for host in "${DOCKER_HOST:?}" "$DOCKER_HOST_WEB"; do
    sim ctl status --host "$host" >/dev/null || exit
done
export KUBECONFIG=/dev/null
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/../common.sh"
web() { DOCKER_HOST=$DOCKER_HOST_WEB docker "$@"; }
image=registry.example/shop:1

# Build and push on one host.
refused web pull $image
has 'manifest unknown'
run docker build -t $image docker/shop
has '^Step 3/4 : RUN echo built$' '^built$' "^Successfully tagged $image$"
run docker login registry.example --username ada --password-stdin <<<swordfish
has 'Login Succeeded'
run docker push $image
has ': Pushed$' '^1: digest: sha256:'

# Pull and run on the other.
run web images
lacks shop
run web pull $image
has 'Downloaded newer image'
[ "$(web inspect -f '{{.Id}}' $image)" = "$(docker inspect -f '{{.Id}}' $image)" ] || fail "the ids differ"
run web run -d --name shop --restart on-failure $image
eventually '^welcome to the shop$' web logs shop
run web exec shop echo inside
has '^inside$'
refused web exec shop md5sum
has 'not simulated'
run web run --rm -i busybox sh <<<"echo \$((6 * 7))"
has '^42$'
refused web run --rm busybox sh -c 'exit 3'

# Faults.
run sim ctl inject '{ containerCrash: { workload: web/shop, oomKilled: true } }'
eventually '^1 true$' web inspect -f '{{.RestartCount}} {{.State.Running}}' shop
run sim ctl inject '{ registryDown: true }'
refused web pull nginx
has 'connection refused'
run sim ctl inject '{ kill: [ci/engine] }'
refused docker ps
has 'Cannot connect|failed to connect'
run sim ctl end all
run sim ctl advance 10s
run docker images
has '^registry.example/shop'

# An archive takes the image to the other host.
run docker tag $image copy
run web load < <(docker save copy)
has '^Loaded image: copy:latest$'

run web stop shop
run web logs shop
has '^closing$'
run web rm shop
run web rmi $image copy
has '^Deleted: sha256:'
run web ps --all --quiet
lacks .
