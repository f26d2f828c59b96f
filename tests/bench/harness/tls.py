"""The certificates and settings of a cluster that has TLS on all its listeners."""

import ssl
from pathlib import Path

from certificates import Authority, replace


class Tls:
    def __init__(self, folder: Path) -> None:
        authority = Authority("bench")
        self.trust = {
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": replace(folder.absolute() / "authority.pem", authority.pem),
        }
        self.key_store = replace(folder.absolute() / "broker.pem", authority.issue("CN=broker"))
        self.context = ssl.create_default_context(cadata=authority.pem.decode())
        self.client_file = folder / "client.properties"

    def broker_settings(self, port: int, controller_port: int) -> dict[str, str]:
        return self.trust | {
            "listeners": f"SSL://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}",
            "advertised.listeners": f"SSL://127.0.0.1:{port}",
            "listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL",
            "inter.broker.listener.name": "SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.key_store,
        }

    def write_client_file(self, bootstrap: str) -> None:
        """Writes the settings for Java's clients and for Strandline's commands."""
        settings = self.trust | {"bootstrap.servers": bootstrap, "security.protocol": "SSL"}
        self.client_file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
