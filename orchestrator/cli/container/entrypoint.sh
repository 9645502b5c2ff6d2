# The entry point of Podium's image. `up` runs a Docker engine and the daemon, and ends when either of them ends.
# All other arguments go to the podium command.
set -eu
[ "${1:-}" = up ] || exec podium "$@"
shift

# Process IDs start again in a restarted container, so these files could name unrelated processes.
rm -rf "$PODIUM_DATA_DIR"/{daemon,process}.json /run/docker /run/docker.pid /run/containerd

ENGINE_DIR=/var/lib/podium/engine
ENGINE_LOG=/var/log/dockerd.log

start_engine() {
    dockerd --data-root $ENGINE_DIR --bridge none --log-level warn &>$ENGINE_LOG &
    engine=$!
    until curl --silent --fail --noproxy '*' --unix-socket /run/docker.sock http://localhost/_ping >/dev/null; do
        kill -0 $engine 2>/dev/null || fail "the engine in the container did not start: $(tail -n 1 $ENGINE_LOG)"
        sleep 0.1
    done
}

source "$(dirname "$0")/nesting.sh"
prepare_for_containers
# Docker Desktop and Podman name the user's machine. With other engines, that machine is the gateway.
PODIUM_OUTER_MACHINE=$(timeout 2 getent ahostsv4 host.docker.internal | awk 'NR == 1 {print $1}')
export PODIUM_OUTER_MACHINE=${PODIUM_OUTER_MACHINE:-$(ip -4 route show default | awk '$2 == "via" {print $3; exit}')}
set -m # Without job control, background programs and all pods would ignore SIGINT.
start_engine
podium up --runtime docker --listen 0.0.0.0:6443 "$@" &
daemon=$!
set +m

trap 'podium down || true' TERM INT
wait -n $engine $daemon || true
trap '' TERM INT
kill -0 $engine 2>/dev/null && has_engine=true || has_engine=false
kill $daemon 2>/dev/null || true
wait $daemon && code=0 || code=$?
$has_engine || fail "the engine in the container has ended: $(tail -n 1 $ENGINE_LOG)"
kill $engine
wait $engine || true
exit $code
