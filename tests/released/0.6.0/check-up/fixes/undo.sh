#!/bin/sh
# Undoes the fixes of a check-up.
# The arguments go to kubectl, such as --dry-run=server.
set -e
case " $*" in
*" --context "[[:alnum:]]* | *" --context="[[:alnum:]]*) ;;
*) echo "usage: sh $0 --context NAME [OPTION...]" >&2 && exit 2 ;;
esac
kubectl delete "$@" --namespace=default poddisruptionbudget/web --ignore-not-found
kubectl patch "$@" --namespace=default deployment/web --patch 'apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: default
spec:
  replicas: null
  template:
    spec:
      containers:
      - lifecycle: null
        name: web
      terminationGracePeriodSeconds: null
      topologySpreadConstraints: null
'
