#!/bin/bash
# Plays cases in which a controller has a rare rule. The expected lines are those of Kubernetes 1.34.3.
# Run it as the command of `sim serve --paused`, or inside `.ci/cluster run`.
# shellcheck disable=SC2329 # expect calls each case by its name.
set -eu

show() { kubectl --kubeconfig "${KUBECONFIG:?}" --namespace "$name" "$@"; }
k() { show "$@" >/dev/null; }
each() { show get "$1" -o "jsonpath={range .items[*]}$2 {end}"; }
pause() { if [ -e /run/real-cluster ]; then sleep 20; else sim ctl advance 20s >/dev/null; fi; }
make() { printf -- '---\n{apiVersion: %s, kind: %s, metadata: {name: w}, spec: {%s}}\n' "$@" | k apply -f -; }

# workload KIND SPEC [POD_SPEC]
workload() {
  local pod="containers: [{name: c, image: 'app:1'}], ${3:-}"
  make apps/v1 "$1" "selector: {matchLabels: {app: w}}, template: {metadata: {labels: {app: w}}, spec: {$pod}}, $2"
  pause
}

partition() {
  workload StatefulSet 'updateStrategy: {rollingUpdate: {partition: 1}}'
  k set image statefulset/w c=app:2
  for _ in 1 2; do
    k delete pod w-0 --wait=false
    pause
    each pods '{.spec.containers[0].image}'
  done
}

max-unavailable() {
  workload StatefulSet 'replicas: 2, podManagementPolicy: Parallel, updateStrategy: {rollingUpdate: {maxUnavailable: 2}}'
  k set image statefulset/w c=NO:NAME
  pause
  each pods '{.spec.containers[0].image}'
}

no-account() {
  workload Deployment '' 'serviceAccountName: late'
  each pods early
  k create serviceaccount late
  pause
  pause
  each pods '{.spec.serviceAccountName}'
}

two-owners() {
  workload StatefulSet 'replicas: 2'
  k delete statefulset w --cascade=orphan --wait=false
  pause
  workload StatefulSet 'replicas: 2'
  each pods,controllerrevisions '{.metadata.ownerReferences[*].kind}'
}

job-releases() {
  local pod="restartPolicy: Never, containers: [{name: c, image: 'app:1', args: [exit=900000]}]"
  make batch/v1 Job "template: {metadata: {annotations: {clustersim.io/behaviour: '{exitsAfter: 15m}'}}, spec: {$pod}}"
  pause
  k label pods --all batch.kubernetes.io/controller-uid-
  pause
  each pods '{.kind}'
  each pods '{.metadata.ownerReferences[*].kind}'
}

resumed() {
  k create quota none --hard pods=0
  pause
  workload Deployment 'paused: true'
  k rollout resume deployment/w
  pause
  each deployments '{.status.conditions[?(@.type=="Progressing")].reason}'
}

name-label() {
  workload StatefulSet ''
  k label pod w-0 statefulset.kubernetes.io/pod-name-
  pause
  each pods '{.metadata.labels.statefulset\.kubernetes\.io/pod-name}'
}

budget-events() {
  make policy/v1 PodDisruptionBudget 'selector: {}, maxUnavailable: 1'
  pause
  k run bare --image app:1
  pause
  workload DaemonSet ''
  show get events --field-selector involvedObject.kind=PodDisruptionBudget -o 'jsonpath={.items[*].reason}' | xargs -n1 | sort -u
}

status=0
expect() {
  name=$1
  k create namespace "$name"
  found=$("$name" | xargs)
  [ "$found" = "$2" ] || { echo "$name: \"$found\" instead of \"$2\"" && status=1; }
}

expect partition 'app:1 app:1'
expect max-unavailable 'app:1 NO:NAME'
expect no-account 'late'
expect two-owners 'StatefulSet StatefulSet StatefulSet'
expect job-releases 'Pod Pod Job'
expect resumed 'DeploymentResumed'
expect name-label 'w-0'
expect budget-events 'CalculateExpectedPodCountFailed NoPods UnmanagedPods'
exit "$status"
