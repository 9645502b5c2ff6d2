# Prepares a container for running containers. The entry points of Podium's images read this file.

fail() {
    echo "podium up: $1" >&2
    exit 1
}

# With cgroup v2, a group that has processes cannot pass its controllers on to child groups.
delegate_cgroups() {
    local root=/sys/fs/cgroup
    [ -e $root/cgroup.controllers ] || return 0
    [ -e $root/cgroup.type ] || fail "the container needs its own cgroup namespace; run it with --cgroupns private"
    mkdir -p $root/init
    for _ in {1..50}; do # A health check or `docker exec` can add a process at any time.
        for pid in $(<$root/cgroup.procs); do
            echo "$pid" 2>/dev/null >$root/init/cgroup.procs || true
        done
        sed -E 's/[a-z_]+/+&/g' $root/cgroup.controllers 2>/dev/null >$root/cgroup.subtree_control && return
        sleep 0.1
    done
    fail "the container cannot enable the cgroup controllers for its pods"
}

prepare_for_containers() {
    # The volume of a pod can be mounted with propagation only below a shared mount.
    mount --make-rshared / 2>/dev/null || fail "the container must be privileged; run it with --privileged"
    # The engine mounts these read-only if it grants capabilities one by one.
    for path in $(findmnt --raw --noheadings --output TARGET --types sysfs,cgroup,cgroup2 --options ro); do
        mount --options remount,bind,rw "$path"
    done
    delegate_cgroups
    iptables --list --numeric &>/dev/null || update-alternatives --quiet --set iptables /usr/sbin/iptables-legacy
}
