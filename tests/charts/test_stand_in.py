"""What the stand-in for a chart's program is expected to find."""

from tests.charts.stand_in import replace_programs


def test_a_container_should_find_the_user_groups_and_mounts_of_its_spec() -> None:
    spec = {
        "securityContext": {"runAsUser": 5, "fsGroup": 7},
        "containers": [
            {
                "name": "c",
                "image": "database",
                "args": ["--serve"],
                "securityContext": {"runAsUser": 6},
                "volumeMounts": [
                    {"name": "data", "mountPath": "/data"},
                    {"name": "config", "mountPath": "/config"},
                ],
                "readinessProbe": {"exec": {"command": ["ask"]}, "initialDelaySeconds": 60},
            }
        ],
        "volumes": [{"name": "config", "configMap": {"name": "c"}}],
    }
    replaced, [expectation] = replace_programs(spec, "busybox", ("data",))
    [container] = replaced["containers"]
    assert expectation.expected == {"user 6", "member 7", "mount /data writable", "mount /config readable", "the end"}
    assert (container["image"], "args" in container) == ("busybox", False)
    assert container["readinessProbe"]["exec"] == {"command": ["true"]}
    assert container["readinessProbe"]["initialDelaySeconds"] == 2
    assert spec["containers"][0]["image"] == "database"  # type: ignore[index]
