"""Recomputes the transcript pad_round.txt from docs/spec/pad.md, without any code of Quorate."""

import hashlib
import struct
import sys
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.mlkem import MLKEM768PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF, HKDFExpand

TENANT, TITLE, EPOCH = "lab", "simulated", 1
AUTHORITIES = ["authority-0", "authority-1"]
ROSTER = ["bank-0", "bank-1", "bank-2"]
MEMBERS = ["bank-0", "bank-2"]
VALUES, BITS = 3, 32
WORDS = 4 + 1 + VALUES
ROUND, ATTEMPT, PURPOSE, TYPE, DEADLINE_MS = 0, 0, 3, 5, 1501
ZERO = bytes(32)
PRIME = 2**127 - 1


def uint(bits: int, value: int) -> bytes:
    return value.to_bytes(bits // 8, "little")


def prefixed(part: bytes | str) -> bytes:
    raw = part.encode() if isinstance(part, str) else part
    return uint(64, len(raw)) + raw


def sha256(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def hash_parts(domain: str, *parts: bytes | str) -> bytes:
    return sha256(prefixed(f"quorate/{domain}"), *map(prefixed, parts))


def tree(leaves: list[bytes]) -> bytes:
    if len(leaves) == 1:
        return leaves[0]
    left = 1 << (len(leaves) - 1).bit_length() - 1
    return sha256(b"\1", tree(leaves[:left]), tree(leaves[left:]))


def hash_chunks(data: bytes) -> bytes:
    return tree([sha256(b"\0", data[at : at + 2**20]) for at in range(0, len(data), 2**20)])


def encode(*fields: int | bytes | str | list[bytes]) -> bytes:
    out = b""
    for field in fields:
        if isinstance(field, int):
            while field >= 128:
                out, field = out + bytes([field % 128 + 128]), field // 128
            out += bytes([field])
        elif isinstance(field, str):
            out += encode(len(field.encode()), field.encode())
        elif isinstance(field, list):
            out += encode(len(field), *field)
        else:
            out += field
    return out


def blob(data: bytes) -> bytes:
    return encode(len(data), hash_chunks(data))


def read_words(data: bytes) -> tuple[int, ...]:
    return struct.unpack(f"<{WORDS}i", data)


def add(plus: list[bytes], minus: list[bytes]) -> bytes:
    vectors = [*map(read_words, plus), *([-word for word in read_words(one)] for one in minus)]
    return b"".join(uint(BITS, sum(column) % 2**BITS) for column in zip(*vectors, strict=True))


@dataclass
class Signed:
    wire: bytes
    hash: bytes


class Role:
    def __init__(self, name: str, secret: bytes) -> None:
        self.name, self.secret = name, secret
        self.signing = Ed25519PrivateKey.from_private_bytes(secret[:32])
        self.exchange = X25519PrivateKey.from_private_bytes(secret[32:])
        self.verify_key = self.signing.public_key().public_bytes_raw()
        self.exchange_key = self.exchange.public_key().public_bytes_raw()
        self.entry = encode(name, EPOCH, self.verify_key, self.exchange_key)

    def sign(self, domain: str, body: bytes) -> Signed:
        domain = f"quorate/{domain}"
        signature = self.signing.sign(sha256(prefixed(domain), body))
        wire = encode(len(body), body, signature)
        return Signed(wire, hash_parts("signed/1", domain, body, signature))

    def derive(self, domain: str, message: bytes) -> bytes:
        info = sha256(prefixed(f"quorate/{domain}"), message)
        return HKDF(SHA256(), 32, b"quorate/seed/1", info).derive(self.secret)


class XWing:
    """Implements the receiver of draft-connolly-cfrg-xwing-kem, section 5."""

    def __init__(self, seed: bytes) -> None:
        expanded = hashlib.shake_256(seed).digest(96)
        self.lattice = MLKEM768PrivateKey.from_seed_bytes(expanded[:64])
        self.curve = X25519PrivateKey.from_private_bytes(expanded[64:])
        self.point = self.curve.public_key().public_bytes_raw()
        self.key = self.lattice.public_key().public_bytes_raw() + self.point

    def decapsulate(self, ciphertext: bytes) -> bytes:
        first, point = self.lattice.decapsulate(ciphertext[:1088]), ciphertext[1088:]
        second = self.curve.exchange(X25519PublicKey.from_public_bytes(point))
        return hashlib.sha3_256(first + second + point + self.point + b"\\.//^\\").digest()


def expand(key: bytes, info: bytes) -> bytes:
    return HKDFExpand(SHA256(), 32, info).derive(key)


def derive_shared_key(party: Role, authority: Role, secrets: bytes) -> bytes:
    names = b"".join(map(prefixed, [TENANT, authority.name, party.name]))
    keys = authority.exchange_key + party.exchange_key
    info = b"quorate/shared-key/1\2" + names + keys + uint(32, EPOCH)
    return HKDF(SHA256(), 32, None, info).derive(secrets)


def derive_pad(shared: bytes, label: bytes, nonce: bytes) -> bytes:
    seed = expand(shared, b"quorate/pad/1\1" + uint(32, BITS) + label + nonce)
    cipher = Cipher(algorithms.AES(seed), modes.CTR(bytes(16)))
    return cipher.encryptor().update(bytes(WORDS * BITS // 8))


def read_element(data: bytes) -> int:
    return int.from_bytes(data[:16], "little") % PRIME


def compute_tag(key: bytes, label: bytes, vector: bytes, parties: list[str]) -> int:
    """Returns the polynomial of a vector plus the masks of these parties."""

    def derive(domain: str, party: str) -> int:
        terms = hash_parts(domain, ZERO, label, uint(64, len(vector)), party)
        return read_element(expand(key, terms))

    point, words, value = derive("tag-point/1", ""), read_words(vector), 0
    for low, high in reversed(list(zip(words[::2], words[1::2], strict=True))):
        value = (value + low + 2**32 * high) * point % PRIME
    return value + sum(derive("tag-mask/1", party) for party in parties)


def run_round(given: dict[str, bytes]) -> dict[str, bytes]:
    """Returns every line that follows from the secrets, the random draws and the plaintexts."""
    lines: dict[str, bytes] = {}

    def send(
        line: str, role: Role, domain: str, *fields: int | bytes | str | list[bytes]
    ) -> Signed:
        signed = role.sign(domain, encode(*fields))
        lines[line] = signed.wire
        return signed

    aggregator = Role("aggregator", given["aggregator/secret"])
    authorities = [Role(name, given[f"{name}/secret"]) for name in AUTHORITIES]
    roster = [Role(name, given[f"{name}/secret"]) for name in ROSTER]

    shared: dict[str, list[bytes]] = {name: [] for name in ROSTER}
    for authority in authorities:
        name, kem = authority.name, XWing(authority.derive("kem-key/1", b""))
        send(f"{name}/encapsulation-key", authority, "encapsulation-key/1", len(kem.key), kem.key)
        for party in roster:
            line = f"{party.name}/{name}/encapsulation"
            ciphertext = given[f"{line}/drawn"]
            agreed = party.exchange.exchange(authority.exchange.public_key())
            secret = kem.decapsulate(ciphertext)
            proof = HKDF(SHA256(), 32, secret, b"quorate/encapsulation-proof/1").derive(agreed)
            body = encode(party.entry, authority.exchange_key, len(ciphertext), ciphertext, proof)
            send(line, party, "encapsulation/1", body)
            shared[party.name].append(derive_shared_key(party, authority, agreed + secret))

    lines["manifest"] = (
        encode(2, TENANT, TITLE, given["salt"], aggregator.verify_key)
        + encode([authority.entry for authority in authorities])
        + encode(1, 1, 0, 0, uint(8, 20), struct.pack("<d", 8.0))  # pad with AES, 32-bit words
        + encode(len(roster), 2, 2, 0, 0, 0, 0)  # quorum 2, no colluders
        + encode(1500, 150, 900, 60)  # deadlines and attempts
        + encode(0, VALUES, 1, 1000)  # one sum of values up to 1000
    )
    job = hash_parts("manifest/2", lines["manifest"])
    for authority in authorities:
        send(f"{authority.name}/approval", authority, "approval/2", authority.name, job, 0)

    shares = [authority.derive("tag-share/1", job) for authority in authorities]
    for party in roster:
        for authority, share, key in zip(authorities, shares, shared[party.name], strict=True):
            pad = expand(key, b"quorate/tag-share-pad/1" + job)
            covered = bytes(a ^ b for a, b in zip(share, pad, strict=True))
            body = encode(job, party.entry, hash_parts("tag-share-hash/1", share), covered, 1)
            send(f"{party.name}/{authority.name}/share", authority, "tag-key-share/1", body)
    tag_key = hash_parts("tag-key/1", *shares)
    key_id = hash_parts("tag-key-id/1", tag_key)

    entries = [party.entry for party in roster]
    root = hash_parts("roster/1", tree([hash_parts("roster-entry/1", one) for one in entries]))
    model = hash_parts("sum-model/1", hash_parts("model/1", b"", b""), ZERO)
    fields = encode(job, ROUND, ATTEMPT, PURPOSE - 1, root, ZERO, model, WORDS, TYPE, key_id)
    opening = send("open", aggregator, "round-open/2", fields, entries, DEADLINE_MS, [])
    label = lines["label"] = hash_parts(
        "label/2",
        *(TENANT, job, uint(32, EPOCH) * len(authorities)),
        *(uint(32, ROUND), uint(16, ATTEMPT), uint(8, PURPOSE)),
        *(root, ZERO, model, uint(64, WORDS), uint(16, TYPE), key_id),
    )

    pads, tag_pads, ciphertexts, tags, headers = [], [], [], [], []
    for party in (party for party in roster if party.name in MEMBERS):
        name, nonce = party.name, given[f"{party.name}/nonce"]
        plaintext, info = given[f"{name}/plaintext"], b"quorate/tag-pad/1" + label + nonce
        pads.append([derive_pad(key, label, nonce) for key in shared[name]])
        tag_pads.append([read_element(expand(key, info)) for key in shared[name]])
        ciphertexts.append(add([plaintext, *pads[-1]], []))
        tags.append((compute_tag(tag_key, label, plaintext, [name]) + sum(tag_pads[-1])) % PRIME)
        blind = party.derive("blind/1", label + nonce)
        upload = lines[f"{name}/upload"] = ciphertexts[-1] + blind + uint(128, tags[-1])
        body = uint(16, 1) + uint(16, 1) + job + label + name.encode().ljust(64, b"\0")
        body += uint(32, EPOCH) + nonce + uint(64, len(upload)) + hash_chunks(upload) + ZERO
        header = send(f"{name}/header", party, "submit/1", body)
        send(f"{name}/receipt", aggregator, "receipt/1", label, name, header.hash)
        headers.append(header.wire)

    freeze = send("freeze", aggregator, "freeze/1", opening.wire, headers, []).hash
    lines["y"] = bytes(name in MEMBERS for name in ROSTER)
    y = hash_parts("y/1", lines["y"])
    request = hash_parts("key-request/1", label, freeze, y)
    keys = [add(list(own), []) for own in zip(*pads, strict=True)]
    key_tags = [sum(own) % PRIME for own in zip(*tag_pads, strict=True)]
    for authority, words, key_tag in zip(authorities, keys, key_tags, strict=True):
        name, key = authority.name, words + uint(128, key_tag)
        send(f"{name}/vote", authority, "promise/1", name, job, ROUND, ATTEMPT, label, freeze, y)
        lines[f"{name}/key"] = key
        send(f"{name}/release", authority, "func-key/1", name, label, request, blob(key))

    lines["sum"] = add(ciphertexts, keys)
    tag = (sum(tags) - sum(key_tags)) % PRIME
    lines["tag"] = uint(128, tag)
    if tag != compute_tag(tag_key, label, lines["sum"], MEMBERS) % PRIME:
        sys.exit("the sum does not match its tag")
    result = encode(job, label, ROUND, ATTEMPT, ZERO, freeze, [encode(name) for name in MEMBERS])
    send("result", aggregator, "result/1", result, blob(lines["sum"]))
    return lines


def main() -> None:
    pairs = map(str.split, Path(__file__).with_suffix(".txt").read_text().splitlines())
    transcript = {name: bytes.fromhex(digits) for name, digits in pairs}
    inputs = ("secret", "salt", "nonce", "plaintext")
    given = {name: value for name, value in transcript.items() if name.endswith(inputs)}
    # Each encapsulation has a random ciphertext before its proof and its signature.
    sent = (name for name in transcript if name.endswith("/encapsulation"))
    computed = run_round(given | {f"{name}/drawn": transcript[name][-1216:-96] for name in sent})
    for name in (computed | transcript).keys() - given.keys():
        if computed.get(name) != transcript.get(name):
            sys.exit(f"{name} differs; the specification gives {computed.get(name, b'').hex()}")
    for name in [*(f"{member}/plaintext" for member in MEMBERS), "sum"]:
        print(f"{name:17}", *(f"{word:5}" for word in read_words(transcript[name])))
    print(f"{len(computed)} lines agree")


if __name__ == "__main__":
    main()
