"""Writes the fixtures with a finished job of every edition of trees.

    python3 make_editions.py path/to/0.9.0/quorate editions
    python3 make_editions.py path/to/c04b42b/quorate first-edition   # no later release creates it
    python3 make_editions.py path/to/quorate paired-rules

For each edition, the folder `expected` has the job's result, a bank's model file, and that file's
scores of `new.csv`. `editions` also has three running jobs, and a backup of each kind of service.
`paired-rules` has edition 10 with each kind of target, and a running job.
"""

import json
import os
import sys
import tempfile
from contextlib import chdir
from pathlib import Path

from kinds import FOLDER
from make_history import (
    BANKS,
    CONSENT,
    GENERAL,
    HOLDERS,
    SUM,
    VERTICAL_LINEAR,
    VERTICAL_TREES,
    Deployment,
    kill_after_submission,
    pack,
    write_columns,
    write_schema,
    write_vertical,
)

PRIVATE_EDITIONS = (7, 9)
# A high rate would lower editions 3 and 4.
TREES = "[boost]\ntrees = 8\ndepth = 2\nlearning_rate = 0.1\n"


def train(fleet: Deployment, edition: int, job: str, flags: str = "", suffix: str = "") -> None:
    title = f"edition-{edition}{suffix}"
    fleet.create(title, job)
    fleet.complete(title, BANKS, "rows", f"{flags} --model {{name}}.json")
    fleet.expect_result(title)
    model = Path("bank-1.json").rename(f"expected/{title}-model.json")
    trees = json.loads(model.read_text())["workload"]["boost"]
    assert trees.get("edition", 1) == edition, trees
    fleet.run(f"predict {model} new.csv --out expected/{title}.csv")
    for file in Path().glob("bank-?.*json"):
        file.unlink()


def train_edition(fleet: Deployment, edition: int) -> None:
    data_set = f"rows-{edition}"
    job = f"{GENERAL}{TREES}edition = {edition}\n{write_schema('boost')}"
    if edition in PRIVATE_EDITIONS:
        job += f'[privacy]\ndata_set = "{data_set}"\nepsilon = 8.0\n'
    train(fleet, edition, job, f"--data-set {data_set}")


def write_new_rows(has_gaps: bool) -> None:
    header, *rows = Path("rows-0.csv").read_text().splitlines()[:61]
    if has_gaps:
        rows[::10] = [row[row.index(",") :] for row in rows[::10]]
    Path("new.csv").write_text("\n".join([header, *rows]) + "\n")


def interrupt_vertical(fleet: Deployment, title: str, settings: str) -> None:
    fleet.create(title, f"format = 2\nvertical_edition = 3\n{write_vertical(settings)}")
    fleet.begin(title, HOLDERS, "columns", f"{CONSENT} --data-set {title}")
    fleet.pause_when("lender", lambda: fleet.show(title)["opened"] > 1)
    fleet.kill(*HOLDERS)


def interrupt_jobs(fleet: Deployment) -> None:
    interrupt_vertical(fleet, "vertical-trees", VERTICAL_TREES)
    interrupt_vertical(fleet, "vertical-linear", VERTICAL_LINEAR)
    # Sums of 28 bits travel as one point for each value, under wire id 4.
    fleet.create("one-point", f'scheme = "ddh-mcfe"\nmodulus_bits = 32\n{GENERAL}{SUM}rounds = 4\n')
    fleet.begin("one-point", BANKS, "vectors")
    kill_after_submission(fleet, "one-point", 1)
    fleet.kill("bank-1", "bank-2")
    for title in ("vertical-trees", "vertical-linear", "one-point"):
        assert fleet.show(title)["outcome"] is None, f"{title} has ended; try again"


def back_up(fleet: Deployment) -> None:
    Path("backups").mkdir()
    reader = fleet.run("backup --make-key backups/reader.key")
    for name in ("auth-1", "aggregator"):
        fleet.run(f"backup --store {name} --to {reader} --out backups/{name}.age")


def fill_editions(fleet: Deployment) -> None:
    write_new_rows(has_gaps=True)
    train_edition(fleet, 2)
    # Backups do not compress, so they are made while the stores are small.
    back_up(fleet)
    for edition in range(3, 10):
        train_edition(fleet, edition)
    fleet.enrol(*HOLDERS)
    interrupt_jobs(fleet)


def fill_first_edition(fleet: Deployment) -> None:
    # That release scores no gap in a column that had none.
    write_new_rows(has_gaps=False)
    train(fleet, 1, f"max_parties = 3\nquorum = 3\n{TREES}{write_schema('boost')}")


def fill_paired_rules(fleet: Deployment) -> None:
    write_new_rows(has_gaps=True)
    rules = "[boost]\ntrees = 4\ndepth = 2\n"
    number = (
        'real = { offset = 0.0, scale_log2 = 0 }\n[boost.schema]\ntarget = "f"\nclasses = []\n'
        f"{write_columns('abcde')}"
    )
    jobs = {
        "": f"validation_fraction = 0.2\nmonotone = {{ a = 1 }}\n{rules}{write_schema('boost')}",
        "-classes": rules + write_schema("boost").replace('"1"]', '"1", "2"]'),
        "-number": rules + number,
    }
    privacy = "[privacy]\nepsilon = 1.0\n"
    for suffix, job in jobs.items():
        train(fleet, 10, f"{GENERAL}{job}{privacy}", suffix=suffix)
    fleet.create("running", f"{GENERAL}{rules}{number}{privacy}")
    fleet.begin("running", BANKS, "rows")
    kill_after_submission(fleet, "running", 5)
    fleet.kill("bank-1", "bank-2")


def main(program: str, name: str) -> None:
    fill = {
        "editions": fill_editions,
        "first-edition": fill_first_edition,
        "paired-rules": fill_paired_rules,
    }[name]
    fleet = Deployment(os.path.abspath(program), 24760, ["auth-1", "auth-2"])
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        with fleet:
            for authority in fleet.authorities:
                fleet.serve(authority)
            fleet.connect_aggregator()
            fleet.add_analyst()
            fleet.enrol(*BANKS)
            fill(fleet)
        Path("jobs.json").write_text(json.dumps(fleet.jobs, indent=2))
        pack(FOLDER / f"{name}.tar.gz")


if __name__ == "__main__":
    main(*sys.argv[1:])
