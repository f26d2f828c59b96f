"""Certificate authorities for tests. They write PEM stores."""

import ipaddress
from datetime import datetime, timedelta, timezone
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat


def replace(path, contents):
    """Replaces a file atomically and returns its path."""
    new = Path(f"{path}.new")
    new.write_bytes(contents)
    return str(new.replace(path))


def _name(host):
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _builder(subject, key, days):
    now = datetime.now(timezone.utc)
    return (x509.CertificateBuilder().subject_name(x509.Name.from_rfc4514_string(subject)).public_key(key.public_key())
            .serial_number(x509.random_serial_number()).not_valid_before(now - timedelta(days=9)).not_valid_after(now + timedelta(days=days)))


class Authority:
    """A root certificate. `pem` is its trust store."""

    def __init__(self, name):
        self.key, self.name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
        own = _builder(f"CN={name}", self.key, 999).issuer_name(self.name).add_extension(x509.BasicConstraints(True, None), critical=True)
        # Python's default context requires the key usage and the key identifiers of RFC 5280.
        usage = x509.KeyUsage(digital_signature=False, content_commitment=False, key_encipherment=False, data_encipherment=False,
                              key_agreement=False, key_cert_sign=True, crl_sign=True, encipher_only=False, decipher_only=False)
        own = own.add_extension(usage, critical=True).add_extension(x509.SubjectKeyIdentifier.from_public_key(self.key.public_key()), critical=False)
        self.pem = own.sign(self.key, hashes.SHA256()).public_bytes(Encoding.PEM)

    def issue(self, subject, address="127.0.0.1", days=30, self_signed=False, extensions=()):
        """Returns a key store: a new key and its certificate, which expires in `days`. `address` may be a list that includes host names."""
        key = ec.generate_private_key(ec.SECP256R1())
        names = x509.SubjectAlternativeName([_name(each) for each in (address if isinstance(address, list) else [address])])
        issuer, signer = (x509.Name.from_rfc4514_string(subject), key) if self_signed else (self.name, self.key)
        builder = _builder(subject, key, days).issuer_name(issuer)
        for extension in (names, x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), *extensions):
            builder = builder.add_extension(extension, critical=False)
        certificate = builder.sign(signer, hashes.SHA256())
        return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + certificate.public_bytes(Encoding.PEM)
