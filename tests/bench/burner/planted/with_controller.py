from podium import Apply, Controller, SetCondition


class Greetings(Controller, kind="greetings.example.com/v1"):
    seen = set()  # noqa: RUF012

    def plan(self, obj, observed, now):
        if obj.name not in self.seen:
            self.seen.add(obj.name)
            config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": obj.name}}
            yield Apply(config_map)
            yield Apply(config_map)
            yield Apply(config_map | {"metadata": {"name": obj.name, "resourceVersion": "1"}, "data": {"a": "b"}})
        yield SetCondition("Ready", True, "Done")
