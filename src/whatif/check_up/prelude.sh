# The arguments go to kubectl, such as --dry-run=server.
set -e
case " $*" in
*" --context "[[:alnum:]]* | *" --context="[[:alnum:]]*) ;;
*) echo "usage: sh $0 --context NAME [OPTION...]" >&2 && exit 2 ;;
esac

# Runs kubectl patch, and then gives up the ownership of the patched fields. Otherwise server-side
# apply, which Helm 4 uses, would stop at a conflict in the next deployment.
patch() {
    kubectl patch --field-manager=clustersim "$@"
    shift
    case " $*" in *" --dry-run=client"* | *" --dry-run=server"*) return ;; esac
    # shellcheck disable=SC2016 # The variables are those of the template.
    disown='[{{range $i, $entry := .metadata.managedFields}}{{if eq $entry.manager "clustersim"}}
        {"op": "test", "path": "/metadata/managedFields/{{$i}}/manager", "value": "clustersim"},
        {"op": "remove", "path": "/metadata/managedFields/{{$i}}"}{{end}}{{end}}]'
    # A controller may write in between.
    for _ in 1 2 3; do
        edits=$(kubectl get "$@" --show-managed-fields -o go-template="$disown") &&
            kubectl patch "$@" --type=json --patch="$edits" >/dev/null && return
    done
    echo "warning: the next server-side apply of this object may need --force-conflicts" >&2
}

