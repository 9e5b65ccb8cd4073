#!/usr/bin/env bash
# A session with kubectl: sim serve --skip-waits -- bash tests/serve/kubectl.sh
# shellcheck source=tests/serve/common.sh
source "$(dirname "$0")/common.sh"

run kubectl version
has '^Server Version: v1\.3'
run kubectl api-resources
has '^deployments +deploy +apps/v1 +true +Deployment'
run kubectl get nodes -o wide
counts 3 '^worker-[123] +Ready '
run kubectl explain deployment.spec.strategy
has '^KIND: +Deployment' 'rollingUpdate\s+<RollingUpdateDeployment>'

# apply, on the client and on the server
run kubectl apply -f shop.yaml --dry-run=server
has '^deployment.apps/shop created \(server dry run\)'
refused kubectl get deployment shop
has '\(NotFound\): deployments.apps "shop" not found'
refused kubectl apply -f <(sed 's/replicas:/replica:/' shop.yaml)
has 'unknown field "spec.replica"'
run kubectl apply -f shop.yaml
has '^deployment.apps/shop created' '^service/shop unchanged'
run kubectl rollout status deployment/shop --timeout 60s
has 'successfully rolled out'
run kubectl get deployment,service,pods -o wide
has '^deployment.apps/shop +3/3 +3 +3 ' '^service/shop +ClusterIP +[0-9.]+ +<none> +80/TCP'
counts 3 '^pod/shop-\S+ +1/1 +Running +0 .* worker-[123] '
run kubectl apply --server-side -f shop.yaml
has '^deployment.apps/shop serverside-applied'
refused kubectl apply --server-side --field-manager other -f <(sed 's/replicas: 3/replicas: 4/' shop.yaml)
has 'conflict with "kubectl".*\.spec\.replicas'

# describe, logs, events, top
pod=$(kubectl get pods -l app=shop -o 'jsonpath={.items[0].metadata.name}')
node=$(kubectl get pod "$pod" -o 'jsonpath={.spec.nodeName}')
run kubectl describe pod "$pod"
has '^Status: +Running' '^Controlled By: +ReplicaSet/shop-' 'Normal +Scheduled .*default-scheduler'
run kubectl describe deployment,service,pdb shop
has '3 desired \| 3 updated \| 3 total \| 3 available' '^Endpoints: +[0-9.]+:8080,' 'Allowed disruptions: +2'
run kubectl describe node "$node"
has '^ +Ready +True ' "^ +default +$pod +100m "
run kubectl logs "$pod"
has '[Ss]tarted'
run kubectl events --for deployment/shop
has 'ScalingReplicaSet +Deployment/shop +Scaled up replica set shop-'
run kubectl top nodes
counts 3 '^worker-[123] +[0-9]+m +[0-9]+% +[0-9]+Mi'
run kubectl top pod "$pod"
has "^$pod +[0-9]+m +[0-9]+Mi"
refused kubectl exec "$pod" -- curl localhost
has 'simulat'

# scale and rollout
run kubectl scale deployment shop --current-replicas 3 --replicas 4
run kubectl wait deployment/shop --for 'jsonpath={.status.readyReplicas}=4' --timeout 60s
run kubectl set image deployment/shop web=shop:2
run kubectl rollout status deployment/shop --timeout 60s
run kubectl rollout history deployment/shop --revision 2
has 'Image:\s+shop:2'
run kubectl rollout undo deployment/shop
run kubectl rollout restart deployment/shop
run kubectl rollout status deployment/shop --timeout 60s
run kubectl rollout history deployment/shop
counts 3 '^[234] '
run kubectl get deployment shop -o wide
has '^shop +4/4 .* shop:1 '

# cordon and drain
run kubectl cordon worker-1
run kubectl get node worker-1
has 'Ready,SchedulingDisabled'
run kubectl drain worker-1 --ignore-daemonsets --timeout 60s
has '^evicting pod default/shop-' '^node/worker-1 drained'
run kubectl get pods -o wide
lacks worker-1
run kubectl uncordon worker-1

# create, whose bodies are protobuf, and delete
run kubectl create namespace batch
run kubectl -n batch create configmap settings --from-literal colour=red
run kubectl -n batch create secret generic login --from-literal password=open
run kubectl -n batch get configmap/settings secret/login -o 'jsonpath={.items[*].data}'
has '"colour":"red"' '"password":"b3Blbg=="'
run kubectl -n batch create job import --image import:1
run kubectl -n batch wait job/import --for condition=Complete --timeout 60s
run kubectl delete namespace batch --timeout 60s
refused kubectl -n batch get job import
run kubectl delete -f shop.yaml --cascade=foreground --timeout 60s
run kubectl get replicasets,pods
has '^No resources found'

# A write needs etcd. The server gives up after some virtual seconds, and recovers with etcd.
run sim ctl inject '{kill: [etcd-1, etcd-2]}'
refused kubectl create configmap late
has '[Tt]ime(d )?out'
refused kubectl apply -f shop.yaml --request-timeout 20s
has '[Tt]ime(d )?out'
run sim ctl end all
run sim ctl advance 2m
run kubectl apply -f shop.yaml
run kubectl rollout status deployment/shop --timeout 60s
