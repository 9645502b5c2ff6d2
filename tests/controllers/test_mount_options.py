"""The built-in provisioner and the ``mountOptions`` of a class."""

from tests.diagnostics.situations import claim


async def test_a_provisioned_volume_has_the_mount_options_of_its_class(cluster):
    header = "apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: frozen}"
    await cluster.apply(f"{{{header}, provisioner: podium.io/local, mountOptions: [ro]}}")
    await cluster.apply(claim("storageClassName: frozen, "))
    await cluster.settle()
    assert [volume.spec.mountOptions for volume in await cluster.list("persistentvolumes")] == [["ro"]]
