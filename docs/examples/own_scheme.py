#!/usr/bin/env python3
"""Adds a scheme to the laboratory: `quorate bench matrix --also docs/examples/own_scheme.py`."""

import argparse
import hashlib
import json
import time

MODULUS = 1 << 64
ABOUT = {
    "name": "shake-pad",
    "family": "functional-encryption",
    "source": "one-time pads from SHAKE-128, in Python",
    "leakage": "nothing beyond the sum",
    "served": False,
    "learns": [],
}


def draw_pad(party: int, dim: int) -> list[int]:
    """Returns a party's pad. A real scheme derives it from a secret key and a fresh label."""
    return list(memoryview(hashlib.shake_128(f"party {party}".encode()).digest(8 * dim)).cast("Q"))


def add(vectors: list[list[int]]) -> list[int]:
    """Returns the sum of vectors."""
    return [sum(column) % MODULUS for column in zip(*vectors, strict=True)]


def measure(parties: int, dim: int, bits: int) -> dict[str, object]:
    """Takes one sum, and returns its figures."""
    values = [[(party + at) % (1 << bits - 1) for at in range(dim)] for party in range(parties)]
    times = [time.process_time()]
    sent = [add([own, draw_pad(party, dim)]) for party, own in enumerate(values)]
    times.append(time.process_time())
    key = add([draw_pad(party, dim) for party in range(parties)])
    times.append(time.process_time())
    total = add(sent)
    times.append(time.process_time())
    opened = add([total, [-word for word in key]])
    times.append(time.process_time())
    phases = ["party_submit", "authority_open", "aggregator_add", "aggregator_open"]
    ms = {phase: 1000 * (times[at + 1] - times[at]) for at, phase in enumerate(phases)}
    ms["party_submit"] /= parties
    sizes = {"party_up": 8 * dim, "party_down": 8 * dim, "authority_up": 8 * dim}
    unused = ["keys_up", "keys_down", "authority_down", "holder_up", "holder_down"]
    traffic = dict.fromkeys(unused, 0) | sizes
    return {"message_rounds": 2, "ms": ms, "bytes": traffic, "exact": opened == add(values)}


def main() -> None:
    """Answers `schemes`, or `sum NAME` with the sizes of one case."""
    parser = argparse.ArgumentParser()
    parser.add_argument("words", nargs="+")
    for size in ("parties", "gone", "dim", "bits"):
        parser.add_argument(f"--{size}", type=int)
    case = parser.parse_args()
    if case.words == ["schemes"]:
        print(json.dumps([ABOUT]))
    else:
        print(json.dumps({"Figures": measure(case.parties - case.gone, case.dim, case.bits)}))


if __name__ == "__main__":
    main()
