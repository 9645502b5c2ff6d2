# Prints what a container sees of its environment, as lines of "NAME: VALUE". The values do not depend on the machine.
exec 2>/dev/null
report() { name=$1; shift; echo "$name:" $("$@"); }
attempt() { name=$1; shift; if "$@" >/dev/null; then echo "$name: yes"; else echo "$name: no"; fi; }
read_cgroup() { cat "/sys/fs/cgroup/$1" || cat "/sys/fs/cgroup/${1%.*}/$1"; }

tr '\0' '\n' </proc/1/environ | sed -E 's/^(KUBERNETES_[^=]*)=.*/\1=set/; s/=/: /; s/^/variable /'
grep -E '^(Umask|Uid|Gid|Groups|SigBlk|Cap...|NoNewPrivs|Seccomp):' /proc/self/status | sed 's/^/process /'
report "process 1" cat /proc/1/comm
report "working directory" pwd
report "standard input" stat -Lc %F /proc/1/fd/0
report "standard output" stat -Lc %F /proc/1/fd/1
report "OOM score" cat /proc/1/oom_score_adj
report "user name" whoami
report "host name" hostname
report "file /etc/hostname" cat /etc/hostname
report "file /etc/hosts" sed "s/^$(hostname -i)/ADDRESS/" /etc/hosts
report "file /etc/resolv.conf" sort /etc/resolv.conf
report "file /etc/passwd" cat /etc/passwd
report "file /etc/group" cat /etc/group
attempt "users of the machine" grep -q 4294967295 /proc/self/uid_map

report "thread limit" eval 'read_cgroup pids.max || echo max'
attempt "open files up to the hard limit" test "$(ulimit -Sn)" = "$(ulimit -Hn)" -o "$(ulimit -Sn)" -ge 1048576
report "size of /dev/shm" eval "df -k /dev/shm | awk 'END {print \$2}'"

for path in /.[a-z]* /* /dev/* /etc/* /run/.[a-z]* /run/* /var/*; do
    # /dev/core exists only if the kernel has /proc/kcore.
    [ -e "$path" ] && [ "$path" != /dev/core ] && echo "path $path: $(stat -c %A "$path")"
done
awk '$2 !~ "^/(proc|sys)/|^/dev/(null|zero|full|tty|u?random)$" {print "mount " $2 ": " substr($4, 1, 2)}' /proc/mounts
for path in / /tmp /run /var/tmp /dev/shm /volume; do attempt "write to $path" mktemp -p $path; done
for path in /dev/termination-log /dev/stderr /proc/sys/kernel/hostname; do
    attempt "write to $path" sh -c ": >>$path" 2>&1 | grep ^write
done
for path in /proc/acpi /proc/kcore /proc/keys /proc/timer_list /proc/scsi /sys/firmware /sys/dev/block; do
    attempt "access to $path" eval "[ -e $path ] && ! grep -q ' $path ' /proc/mounts"
done

report "interfaces" eval "ip -o -4 address | cut -d ' ' -f 2"
for name in ip_unprivileged_port_start ping_group_range ip_local_port_range; do
    report "sysctl $name" cat /proc/sys/net/ipv4/$name
done
attempt "listen on a port below 1024" httpd -p "$PORT"
attempt "ping" ping -c 1 127.0.0.1
attempt "create a device" mknod /dev/shm/zero-$PORT c 1 5
attempt "chroot" chroot / /bin/true
attempt "change an owner" chown 5:5 "$(mktemp -p /volume)"
attempt "set the host name" hostname "$(hostname)"
