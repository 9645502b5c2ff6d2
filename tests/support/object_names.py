"""Valid names that have a meaning in URLs, selectors or shells."""

PUNCTUATED_NAMES = (
    "login:developers",
    "a b+c",
    "a?b=c&d",
    "a#b",
    "ann@example.com",
    "grüße-日本",
    "a,b=c\\d",
    "{a};'$b*",
)
ROUTE_WORDS = ("status", "watch", "namespaces", "proxy")


def build_role(name, kind="Role", **labels):
    return {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": kind, "metadata": {"name": name, "labels": labels}}
