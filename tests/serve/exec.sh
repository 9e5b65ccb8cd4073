#!/usr/bin/env bash
# exec, cp, attach and debug with kubectl: sim serve --skip-waits -- bash tests/serve/exec.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"

# Runs a command on a terminal, and types the first argument when it shows a prompt.
typing() {
    python3 -c '
import os, pty, sys
keys = [sys.argv[1].encode().decode("unicode_escape").encode()]
def shown(terminal):
    text = os.read(terminal, 1024)
    if keys and (b"# " in text or b"prompt" in text):
        os.write(terminal, keys.pop())
    return text
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[2:], shown)))' "$@" </dev/null
}

run kubectl create configmap settings --from-literal colour=red
run kubectl run web --image nginx:1.27 --env MODE=test --override-type strategic --overrides '{"spec": {
    "volumes": [{"name": "settings", "configMap": {"name": "settings"}}],
    "containers": [{"name": "web", "volumeMounts": [{"name": "settings", "mountPath": "/etc/web"}]}]}}'
run kubectl wait pod/web --for condition=Ready --timeout 60s

local=$(mktemp -d "$HOME/exec.XXXXXX")
mkdir -p "$local/site/empty"
seq 20000 >"$local/site/numbers"

for KUBECTL_REMOTE_COMMAND_WEBSOCKETS in true false; do
    export KUBECTL_REMOTE_COMMAND_WEBSOCKETS
    run kubectl exec web -- env
    has '^MODE=test$' '^HOSTNAME=web$' '^KUBERNETES_SERVICE_HOST=10.96.0.1$'
    run kubectl exec web -- cat /etc/web/colour
    has '^red$'
    refused kubectl exec web -- sh -c 'exit 3'
    has 'exit code 3'
    run kubectl exec -i web -- sh -c 'cat > /numbers' < <(seq 20000)
    run kubectl exec -i web -- sh <<<$'if true; then\nwc -l /numbers\nfi'
    has '^20000 /numbers$'
    run typing 'cd /etc/web\rls\rcat colxx\x7f\x7four; echo\rexit\r' kubectl exec -it web -- sh
    has '^/etc/web # ls' '^colour' '^red'

    copy=$local/copy-$KUBECTL_REMOTE_COMMAND_WEBSOCKETS
    run kubectl cp "$local/site" web:/var
    run kubectl cp web:/var/site "$copy"
    run diff -r "$local/site" "$copy"
done
unset KUBECTL_REMOTE_COMMAND_WEBSOCKETS

run kubectl debug web --image busybox --container once -- echo hello
run kubectl wait pod/web --for 'jsonpath={.status.ephemeralContainerStatuses[0].state.terminated.reason}=Completed'
run kubectl logs web --container once
has '^hello$'
run typing 'hostname\rexit\r' kubectl debug web -it --image busybox
has '^web'
refused typing 'exit 4\r' kubectl run shell -it --rm --restart Never --image busybox
has 'terminated \(Error\)' 'pod "shell" deleted'

run kubectl cp web:/etc/web/colour "$local/colour"
run cat "$local/colour"
has '^red$'
refused kubectl cp "$local/colour" web:/etc/web/other
has 'Read-only'
printf '\xff' >"$local/site/picture"
refused kubectl cp "$local/site" web:/var/second
has 'binary files are not simulated'
refused kubectl exec web -- ls /var/second

run kubectl run idle --image busybox --overrides '{"spec": {"securityContext": {"runAsUser": 700}}}' -- sleep 1000d
run kubectl wait pod/idle --for condition=Ready --timeout 60s
run kubectl exec idle -- ps
has '^ +1 700 +0:00 sleep 1000d$'
refused kubectl debug idle -i --image busybox --target idle <<<ps
has 'shared process namespace is not simulated'
