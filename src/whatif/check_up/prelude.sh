# The arguments go to kubectl, such as --dry-run=server.
set -e
case " $*" in
*" --context "[[:alnum:]]* | *" --context="[[:alnum:]]*) ;;
*) echo "usage: sh $0 --context NAME [OPTION...]" >&2 && exit 2 ;;
esac
