"""Compares the router's password hashes and DER parser with OpenSSL's output; ingress_router.sh runs this."""

import base64
import hashlib
import itertools
import ssl

from fixture import certificate, get, read, run, until

# MD5-crypt depends on the bits of the length, and on its remainder of 16.
PASSWORDS = [("p:w $x" * 50)[:size] for size in [*range(1, 35), 63, 64, 65, 255]] + ["süß"]


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def check_hash(password: str, hashed: str) -> None:
    for tried, wanted in [(password, b"true"), (password[:-1] + "!", b"false")]:
        headers = {"Authorization": "Basic " + encoded(f"ann:{tried}".encode()), "Hash": hashed}
        assert get("router/password", headers).text == wanted, f"{tried!r} for {hashed}"


def passwords() -> None:
    for salt in ["a", "A./45678"]:
        hashes = run("openssl", "passwd", "-apr1", "-salt", salt, *PASSWORDS).split()
        for password, hashed in zip(PASSWORDS, hashes, strict=True):
            check_hash(password, hashed)

    for kind, binary_salt in [("{SHA}", b""), ("{SSHA}", b"\0\xffsalt")]:
        check_hash("sesame", kind + encoded(hashlib.sha1(b"sesame" + binary_salt).digest() + binary_salt))


def chains() -> None:
    certificate("root", None, True)
    certificate("middle", "root", True)
    run(*"openssl req -new -key root.key -out request -subj".split(), "/CN=long" + f"/OU={'x' * 60}" * 5)
    run(*"openssl x509 -req -in request -key root.key -out long-root.crt".split())
    run(*"openssl x509 -req -in request -CA root.crt -CAkey root.key -out long.crt".split())

    is_intermediate = {}
    for name in ["root", "middle", "long-root", "long"]:
        subject, issuer = run(*f"openssl x509 -noout -subject_hash -issuer_hash -in {name}.crt".split()).split()
        is_intermediate[ssl.PEM_cert_to_DER_cert(read(f"{name}.crt"))] = subject != issuer

    for chain in itertools.product(is_intermediate, repeat=3):
        counted = int(get("router/intermediates", {"Chain": encoded(b"".join(chain))}).text)
        assert counted == sum(is_intermediate[one] for one in chain)


until("HAProxy", lambda: get("router/password").text == b"false")
passwords()
chains()
