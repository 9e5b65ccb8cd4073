# shellcheck shell=bash
# What the scripts in this folder share. To be sourced by bash, as a command of `sim serve`.
set -euo pipefail
: "${KUBECONFIG:?run this script as the command of sim serve}"
cd "$(dirname "${BASH_SOURCE[0]}")"
output=

fail() {
    printf 'error: line %s: %s\n%s\n' "${BASH_LINENO[-2]}" "$1" "$output" >&2
    exit 1
}

# Runs a command that must succeed, and keeps its output for `has` and `lacks`.
run() {
    output=$("$@" 2>&1) || fail "$* failed"
}

# The same for a command that must fail.
refused() {
    if output=$("$@" 2>&1); then fail "$* succeeded"; fi
}

# Each argument is an extended regular expression that matches a line of the last output.
has() {
    for pattern; do grep -Eq -- "$pattern" <<<"$output" || fail "no line matches $pattern"; done
}

lacks() {
    if grep -Eq -- "$1" <<<"$output"; then fail "a line matches $1"; fi
}

# So many lines of the last output match a pattern.
counts() {
    [ "$(grep -Ec -- "$2" <<<"$output")" = "$1" ] || fail "not exactly $1 lines match $2"
}

# Repeats a command until a line of its output matches the pattern, for about a minute at most.
eventually() {
    local deadline=$((SECONDS + 60))
    until output=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$output"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "no line of ${*:2} matches $1"
        sleep 0.2
    done
}

# Starts a program that ends with the script. Its output goes to standard error.
start() {
    "$@" >&2 &
    # shellcheck disable=SC2064 # The id is that of now.
    trap "kill $! && wait $! || true" EXIT
}
