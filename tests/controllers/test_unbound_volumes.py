import random

from orchestrator.apimachinery.encoded import encode
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.volumes.matching import choose_volume
from orchestrator.controllers.volumes.unbound import FreeVolumes, WaitingClaims


def generate_view(source, name):
    """An object that has the fields of both a claim and a volume."""
    size, labels = {"storage": f"{source.randint(1, 3)}Gi"}, {"tier": source.choice("ab")}
    spec = {
        "storageClassName": source.choice(["", "disks"]),
        "accessModes": source.sample(["ReadWriteOnce", "ReadWriteMany"], source.randint(1, 2)),
        "capacity": size,
        "resources": {"requests": size},
        "selector": source.choice([None, {"matchLabels": labels}]),
    }
    status = {"phase": source.choice(["Available", "Available", "Pending"])}
    return View(encode({"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status}), PartDecoder())


def test_the_index_finds_the_same_volume_as_a_scan():
    source, index, volumes = random.Random(1), FreeVolumes(), {}
    for _ in range(150):
        name, claim = str(source.randrange(20)), generate_view(source, "claim")
        volumes[name] = source.choice([None, *[generate_view(source, name)] * 4])
        index.set_volume(name, volumes[name])
        assert index.find_best_volume(claim, None) is choose_volume(claim, filter(None, volumes.values()), None)


def test_a_volume_goes_to_the_suitable_claim_that_has_waited_longest():
    source, index, claims = random.Random(1), WaitingClaims(lambda claim: None), {}
    for name in map(str, range(80)):
        claims[name], volume = generate_view(source, name), generate_view(source, "volume")
        index.add_claim(claims[name])
        expected = next((key for key, claim in claims.items() if choose_volume(claim, [volume], None)), None)
        assert index.take_claim(volume) == expected
        claims.pop(expected, None)
