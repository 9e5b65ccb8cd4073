#!/usr/bin/env bash
# Typical mistakes fail as in a real cluster, and their repairs work. The results are model-labelled.
# Run with: sim serve --docker --nodes 1 --speed 5 -- bash tests/serve/mistakes.sh
# shellcheck source=tests/serve/common.sh disable=SC2016
source "$(dirname "$0")/common.sh"
: "${DOCKER_HOST:?the server needs --docker}"
pod() { printf -- '---\n{apiVersion: v1, kind: Pod, metadata: {name: %s, labels: {app: %s}}, spec: {%s}}\n' "$1" "$1" "$2"; }
address() { sim ctl status | sed -n "s|^$1.*: http|http|p"; }
html=/usr/share/nginx/html
probed='name: a, image: nginx, readinessProbe: {httpGet: {port: 80}}'
sleeper='name: a, image: busybox, args: [sleep, "9999"], volumeMounts: [{name: v, mountPath: /d}]'

run kubectl create configmap site --from-literal other.html=a
run kubectl create configmap conf --from-literal 'default.conf=server { listen 8080; }'
run kubectl create --validate=false -f - <<END
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: ci}, imagePullSecrets: [{name: key}]}
$(pod right "serviceAccountName: ci, containers: [{name: b, image: redis}, {$probed}]")
$(pod path 'containers: [{name: a, image: nginx, readinessProbe: {httpGet: {port: 80, path: /healthz}}}]')
$(pod curls 'containers: [{name: a, image: nginx, readinessProbe: {exec: {command: [curl, -f, localhost/healthz]}}}]')
$(pod index "volumes: [{name: v, configMap: {name: site}}], containers: [{$probed, volumeMounts: [{name: v, mountPath: $html}]}]")
$(pod port "volumes: [{name: v, configMap: {name: conf}}], containers: [{$probed, volumeMounts: [{name: v, mountPath: /etc/nginx/conf.d}]}]")
$(pod slow "containers: [{$probed, args: [sh, -c, \"sleep 200; nginx -g 'daemon off;'\"]}]")
$(pod grpc 'containers: [{name: a, image: nginx, readinessProbe: {grpc: {port: 80}}}]')
$(pod locked 'containers: [{name: a, image: nginx, securityContext: {readOnlyRootFilesystem: true}}]')
$(pod volume 'containers: [{name: a, image: redis, securityContext: {readOnlyRootFilesystem: true}}]')
$(pod twice 'containers: [{name: a, image: nginx}, {name: b, image: httpd}]')
$(pod small 'restartPolicy: Never, containers: [{name: a, image: mongo, resources: {limits: {memory: 32Mi}}}]')
$(pod group "securityContext: {runAsUser: 700, fsGroup: 900}, volumes: [{name: v}], containers: [{$sleeper}]")
$(pod host "securityContext: {runAsUser: 700}, volumes: [{name: v, hostPath: {path: /new, type: DirectoryOrCreate}}], containers: [{$sleeper}]")
$(pod admin "volumes: [{name: v, hostPath: {path: /new, type: DirectoryOrCreate}}], containers: [{$sleeper}]")
$(pod tool 'restartPolicy: Never, containers: [{name: a, image: acme/tools, args: [curl, missing]}]')
END
run kubectl create job server --image nginx
run sim ctl advance 2m

# Probes get the answer that curl gets, also after the files have changed.
run kubectl get pods
has '^right +2/2' '^path +0/1' '^curls +0/1' '^index +0/1' '^port +0/1' '^small .*OOMKilled' '^tool .*Error' '^server-.*Running'
has '^slow +0/1' '^grpc +0/1'
run kubectl get events
has 'pod/path .*statuscode: 404' 'pod/index .*statuscode: 403' 'pod/port .*:80: connect: connection refused'
run kubectl exec path -- touch $html/healthz
run kubectl exec curls -- touch $html/healthz
run kubectl exec right -c a -- rm $html/index.html
run kubectl patch configmap site -p '{"data": {"index.html": "b"}}'
run kubectl patch pod volume --subresource status -p '{"status": {"conditions": [{"type": "PodScheduled", "status": "False"}]}}'
run sim ctl advance 2m
run kubectl get pods
has '^right +1/2' '^path +1/1' '^curls +1/1' '^index +1/1' '^slow +1/1'

# A server that can't start says why.
run kubectl logs locked
has '/var/cache/nginx: Read-only file system'
run kubectl logs twice -c b
has 'port 80: Address already in use'
run kubectl exec volume -- touch /data/dump
refused kubectl exec volume -- touch /dump

# The fields of a pod.
run kubectl get pod right -o 'jsonpath={.spec.imagePullSecrets[*].name} {.status.containerStatuses[*].name}'
has '^key a b$'
run kubectl wait --for condition=PodScheduled pod/volume --timeout 0

# Groups, and the folders of a node.
run kubectl exec group -- sh -c 'id; touch /d/f; ls -ld /d /d/f'
has 'groups=0\(root\),900$' '^drwxrwsrwx .* root +900 ' '^-rw-r--r-- .* 700 +900 '
refused kubectl exec host -- touch /d/f
run kubectl exec admin -- chown 700 /d
run kubectl exec host -- touch /d/f

# The API server.
refused kubectl exec path -- curl -fsk https://kubernetes.default/api/v1/secrets
has 403
run kubectl exec path -- curl -fsk https://kubernetes.default/version

# A published port and a probe agree.
number=0
while read -r expected image arguments; do
    name=web$((number += 1))
    read -ra words <<<"$arguments"
    run docker run -d --name "$name" -p 80 "$image" "${words[@]}"
    run kubectl run "$name" --image "$image" --override-type strategic \
        --overrides "{\"spec\": {\"containers\": [{\"name\": \"$name\", \"readinessProbe\": {\"httpGet\": {\"port\": 80}}}]}}" -- "${words[@]}"
    run sim ctl advance 40s
    output=$(curl -sm 20 -o /dev/null -w '%{http_code}' "$(address "container $name")" || true)
    has "^$expected$"
    run kubectl get pod "$name"
    has " $((10#$expected == 200))/1 "
done <<END
200 python python -m http.server 80
000 python python -m http.server 80 --bind 127.0.0.1
404 busybox httpd -f -h /tmp
000 redis --port 80
END

# Docker.
run docker run nginx nginx
has 'goes into the background'
refused docker run --cap-drop ALL nginx
has CHOWN
refused docker run --network container:web1 nginx
has 'Address already in use'
run docker run -d --name checked --health-cmd 'curl -f localhost/healthz' --read-only --tmpfs /var/cache/nginx --tmpfs /run nginx
run docker run -d --name small -m 32m mongo
run sim ctl advance 2m
run docker inspect -f '{{.State.Status}} {{.State.Health.Status}}' checked
has '^running unhealthy$'
run docker inspect -f '{{.State.OOMKilled}} {{range .Mounts}}{{.Destination}} {{end}}' small
has '^true /data/configdb /data/db'
