#!/bin/sh
# Applies the fixes of a check-up.
# The arguments go to kubectl, such as --dry-run=server.
set -e
case " $*" in
*" --context "[[:alnum:]]* | *" --context="[[:alnum:]]*) ;;
*) echo "usage: sh $0 --context NAME [OPTION...]" >&2 && exit 2 ;;
esac
here=$(dirname "$0")
# The next check-up replaces undo.sh, so a copy is kept.
case " $*" in
*" --dry-run=client"* | *" --dry-run=server"*) ;;
*)
    undo=$here/undo-$(date -u +%Y%m%dT%H%M%SZ).sh
    cp "$here/undo.sh" "$undo" || undo=$here/undo.sh
    echo "the way back: sh $undo --context NAME"
    ;;
esac
kubectl patch "$@" -f "$here"/deployment.default.web.yaml --patch-file "$here"/deployment.default.web.yaml
kubectl apply "$@" -f "$here"/poddisruptionbudget.default.web.yaml
