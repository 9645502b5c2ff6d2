from orchestrator.kubelet.runtime.oom_log import contains_oom_kill

VICTIM, REQUESTER, BYSTANDER = "a" * 64, "b" * 64, "c" * 64
RECORDS = [
    f"6,410,97904600,-;Memory cgroup stats for /system.slice/docker-{BYSTANDER}.scope:\n".encode(),
    f"6,411,97904700,-;oom-kill:constraint=CONSTRAINT_NONE,nodemask=(null),cpuset=docker-{REQUESTER}.scope,"
    f"mems_allowed=0,global_oom,task_memcg=/system.slice/docker-{VICTIM}.scope,task=busybox,pid=813,uid=0\n".encode(),
]


def test_only_the_container_of_the_killed_process_counts_as_oom_killed():
    assert [name for name in (VICTIM, REQUESTER, BYSTANDER) if contains_oom_kill(RECORDS, name)] == [VICTIM]
