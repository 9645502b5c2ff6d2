# The program of every container, and of its probes and hooks. It writes what it sees to the pod's journal.
#
# NAME     the container's name
# RUNS     what each run does: an exit code, or "wait" for one from the FIFO. The last entry repeats.
# ON_TERM  an exit code, "ignore", or "default" for no handler
# SERVES   the port of an HTTP server; HAS_CHILD and FAILS_STARTUP are flags
FOLDER=${0%/*}
BASE=$FOLDER/$NAME
note() { echo "$NAME $*" >>"$FOLDER/journal"; }
finish() {
    [ -z "$MESSAGE" ] || echo -n "$MESSAGE" >/dev/termination-log
    exit "$1"
}

case $1 in
probe)
    note "request $*"
    [ ! -e "$BASE.$2" ]
    exit
    ;;
postStart | preStop)
    [ "$1" = preStop ] || sleep 1 # The main program must have its signal handler by now.
    note "$*"
    [ "$2" != hang ] || sleep 600
    [ "$2" = fail ] && [ ! -e "$BASE.$1" ] || exit 0
    : >"$BASE.$1"
    exit 1
    ;;
http)
    read -r method path version || exit
    headers=$(awk '{ sub(/\r$/, "") } !NF { exit } { print }' | sort | tr '\n' '|')
    note "request $method $path ${version%?} $headers"
    path=${path%%\?*}
    [ -e "$BASE.${path#/}" ] && status="500 Failing" || status="200 OK"
    printf 'HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n' "$status"
    exit
    ;;
esac

case $ON_TERM in
default) ;;
ignore) trap 'note TERM' TERM ;;
*) trap 'note TERM; finish $ON_TERM' TERM ;;
esac
echo >>"$BASE.runs"
run=$(wc -l <"$BASE.runs") position=0
for action in $RUNS; do
    position=$((position + 1))
    [ $position -lt "$run" ] || break
done
if [ "$action" != wait ]; then
    echo "entry $position"
    [ "$run" != $position ] || note "exit $action"
    finish "$action"
fi

rm -f "$BASE.liveness" "$BASE.readiness" "$BASE.startup"
[ -z "$FAILS_STARTUP" ] || [ "$run" != 1 ] || : >"$BASE.startup"
echo "run $run with $(printf '[%s]' "$@")"
tr '\0' '\n' </proc/$$/environ >"$BASE.env"
note "run $run in $PWD"
[ -z "$SERVES" ] || nc -ll -p "$SERVES" -e busybox sh "$0" http &
[ -z "$HAS_CHILD" ] || (
    trap 'note "child got TERM"' TERM
    exec 3<>"$BASE.child"
    while :; do read -r _ <&3; done
) &
exec 3<>"$BASE.control"
until read -r code <&3; do :; done
note "exit $code"
finish "$code"
