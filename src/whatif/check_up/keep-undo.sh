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
