"""How other API servers recognize this one and its clients.

An aggregated API server trusts the ``X-Remote-`` headers of a client whose certificate is signed by the authority of
the front proxy. It reads that authority from the ConfigMap ``kube-system/extension-apiserver-authentication``. Pure.
"""

import re
from dataclasses import dataclass, field

from orchestrator.apimachinery.encoded import Object

CLIENT_NAME = "front-proxy-client"
USER, UID, GROUP, EXTRA = "X-Remote-User", "X-Remote-Uid", "X-Remote-Group", "X-Remote-Extra-"
AUTHORITIES = ("client-ca-file", "requestheader-client-ca-file")
CERTIFICATE = re.compile("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n?", re.DOTALL)


@dataclass(slots=True)
class FrontProxy:
    """The credentials of the front proxy, as PEM. ``authority`` is the CA certificate; ``certificate`` and ``key`` are
    those of this client."""

    authority: str
    certificate: bytes
    key: bytes = field(repr=False)

    def replace_credentials(self, authority: str, certificate: bytes, key: bytes) -> None:
        """Use renewed credentials for all later connections."""
        self.authority, self.certificate, self.key = authority, certificate, key


def build_auth_config_data(client_ca: str, proxy: FrontProxy | None) -> dict[str, str]:
    """The data of the ConfigMap that tells other API servers whom to trust."""
    data = {"client-ca-file": client_ca} if client_ca else {}
    if proxy is None:
        return data
    return data | {
        "requestheader-allowed-names": f'["{CLIENT_NAME}"]',
        "requestheader-client-ca-file": proxy.authority,
        "requestheader-extra-headers-prefix": f'["{EXTRA}"]',
        "requestheader-group-headers": f'["{GROUP}"]',
        "requestheader-uid-headers": f'["{UID}"]',
        "requestheader-username-headers": f'["{USER}"]',
    }


def merge_auth_config(config_map: Object, wanted: dict[str, str]) -> Object | None:
    """Merges the data ``wanted`` into the ConfigMap ``config_map``, keeping its existing CAs; None if nothing
    changes."""
    data = dict(config_map.get("data") or {})
    for name, text in wanted.items():
        before = data.get(name, "")
        if name in AUTHORITIES:
            data[name] = before + "".join(
                certificate for certificate in CERTIFICATE.findall(text) if certificate.strip() not in before
            )
        else:
            data[name] = text
    return None if data == config_map.get("data") else {**config_map, "data": data}
