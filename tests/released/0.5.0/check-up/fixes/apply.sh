#!/bin/sh
# Applies the fixes of a check-up. The arguments go to kubectl, such as --dry-run=server.
set -e
case " $*" in
*" --context "[[:alnum:]]* | *" --context="[[:alnum:]]*) ;;
*) echo "usage: sh $0 --context NAME [OPTION...]" >&2 && exit 2 ;;
esac
here=$(dirname "$0")
kubectl patch "$@" -f "$here"/deployment.default.web.yaml --patch-file "$here"/deployment.default.web.yaml
kubectl apply "$@" -f "$here"/poddisruptionbudget.default.web.yaml
