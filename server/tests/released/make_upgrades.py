"""Writes `upgrades.tar.gz`: deployments of 0.8.0, in which the first authority alone knew some jobs.

    python3 make_upgrades.py path/to/0.8.0/quorate path/to/0.9.0/quorate

Each folder of the fixture is one deployment. `deployment/authorities/upgrading.rs` continues them.
"""

import json
import os
import shutil
import sys
import tempfile
from contextlib import chdir
from pathlib import Path

from kinds import FOLDER
from make_history import Deployment, pack, wait_until

EXAMPLES = FOLDER.resolve().parents[2] / "docs/examples/payments"
BANKS = ["bank1", "bank2", "bank3"]
PARTIES = [*BANKS, "network"]
ROUNDS = 60
GENERAL = "format = 2\nmodulus_bits = 32\n"
THRESHOLD_SUM = f"""{GENERAL}scheme = "elgamal"
max_parties = 3
quorum = 3
[sum]
dim = 2
max_abs = 999
rounds = {ROUNDS}
"""
PAYMENTS = f"""{GENERAL}scheme = "elgamal"
max_parties = 4
quorum = 3
[threshold]
threshold = 2
[privacy]
data_set = "accounts"
epsilon = 4.0
[payments]
network = "network"
banks = {json.dumps(BANKS)}
trees = 1
depth = 1
versions = 0
rows_per_account = 2
max_rows = 200
part_rows = 1024
queries = {{ total = 100, per_window = 100, window_ms = 3600000, per_account = 20 }}
"""
HISTOGRAM = '[histogram]\ncolumn = "amount"\nedges = [500]\nmax_rows = 1000\n'


def deploy(fleet: Deployment) -> None:
    for name in fleet.authorities:
        fleet.serve(name)
    fleet.connect_aggregator()
    Path("agg.invite").write_text(fleet.run("invite --store aggregator"))
    fleet.add_analyst()
    fleet.enrol(*PARTIES)
    Path("reader.txt").write_text(fleet.run("backup --make-key reader.key"))
    for index, party in enumerate(PARTIES):
        amounts = "".join(f"{(row * 37 + index * 101) % 1000}\n" for row in range(40))
        Path(f"{party}-amounts.csv").write_text(f"amount\n{amounts}")


def begin(fleet: Deployment, title: str, parties: list[str], table: str, more: str = "") -> None:
    for party in parties:
        fleet.join(title, party, f"{party}-{table}.csv", more)


def count(fleet: Deployment, scheme: str) -> None:
    fleet.create(scheme, f'{GENERAL}scheme = "{scheme}"\nmax_parties = 4\nquorum = 4\n{HISTOGRAM}')
    begin(fleet, scheme, PARTIES, "amounts", f"--data-set {scheme}")
    fleet.end(*PARTIES)


def back_up(fleet: Deployment, name: str) -> None:
    reader = Path("reader.txt").read_text()
    fleet.run(f"backup --store {name} --out {name}.age --to {reader}")


def recover(fleet: Deployment, name: str, source: str) -> None:
    """Loses an authority's store, recovers it from its backup, and reviews it."""
    fleet.kill(name)
    shutil.rmtree(name)
    fleet.run(f"authority recover --store {name} --backup {name}.age --identity reader.key")
    Path("peer.token").write_text(fleet.run(f"token create peer --role observer --store {source}"))
    said = fleet.run(f"authority review --store {name} --as-at peer.token")
    assert "the review is complete" in said, said
    fleet.serve(name)


def copy_example(name: str, file: str, rows: int) -> None:
    lines = (EXAMPLES / f"{name}.csv").read_text().splitlines(keepends=True)
    Path(file).write_text("".join(lines[: rows + 1]))


def leave_running_jobs(fleet: Deployment) -> None:
    """Keeps a payments model, and interrupts a threshold sum."""
    copy_example("network", "network-payments.csv", 150)
    copy_example("new", "network-later.csv", 8)
    for number, bank in enumerate(BANKS, 1):
        for table in ("payments", "later"):
            shutil.copy(EXAMPLES / f"{bank}.csv", f"{bank}-{table}.csv")
        vectors = "".join(f"{number},{line}\n" for line in range(ROUNDS))
        Path(f"{bank}-vectors.csv").write_text(vectors)
    fleet.create("payments", PAYMENTS)
    begin(fleet, "payments", PARTIES, "payments")
    fleet.end(*PARTIES)
    fleet.create("sum", THRESHOLD_SUM)
    begin(fleet, "sum", BANKS, "vectors")
    wait_until("a first sum", lambda: fleet.show("sum")["opened"])
    fleet.kill(*BANKS)
    assert fleet.show("sum")["outcome"] is None, "the sum has ended; try again"


def leave_backups(fleet: Deployment) -> None:
    for name in fleet.authorities:
        back_up(fleet, name)
    count(fleet, "elgamal")


def recover_second(fleet: Deployment) -> None:
    back_up(fleet, "auth-2")
    count(fleet, "pad")
    recover(fleet, "auth-2", source="auth-1")
    count(fleet, "elgamal")


def recover_first(fleet: Deployment) -> None:
    back_up(fleet, "auth-1")
    count(fleet, "elgamal")
    recover(fleet, "auth-1", source="auth-2")


def back_up_halfway(fleet: Deployment, newer_program: str) -> None:
    """Upgrades only the authorities, and backs up the first."""
    fleet.program = newer_program
    for name in fleet.authorities:
        fleet.kill(name)
        fleet.serve(name)
    back_up(fleet, "auth-1")


def main(program: str, newer_program: str) -> None:
    program = os.path.abspath(program)
    newer_program = os.path.abspath(newer_program)
    pasts = {
        "running": leave_running_jobs,
        "backed-up": leave_backups,
        "second-recovered": recover_second,
        "first-recovered": recover_first,
        "half-upgraded": lambda fleet: back_up_halfway(fleet, newer_program),
    }
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for index, (name, tell) in enumerate(pasts.items()):
            Path(name).mkdir()
            fleet = Deployment(program, 24770 + 3 * index, ["auth-1", "auth-2"])
            with chdir(name):
                try:
                    deploy(fleet)
                    tell(fleet)
                finally:
                    fleet.kill(*fleet.running)
                # The names of `Consortium`.
                Path("aggregator").rename("agg")
                fleet.addresses["agg"] = fleet.addresses.pop("aggregator")
                Path("addresses.json").write_text(json.dumps(fleet.addresses, indent=2))
                Path("jobs.json").write_text(json.dumps(fleet.jobs, indent=2))
                for log in Path().glob("*.log"):
                    log.unlink()
        pack(FOLDER / "upgrades.tar.gz")


if __name__ == "__main__":
    main(*sys.argv[1:])
