"""Measures what a member who invents its rows learns from the default sealed trees.

    run.py target/release/quorate [--trainings 10] [--seed 1] [--json]

Two banks with 42 frauds have decided on `--sealed`. A third member gives its unmodified party an
invented file, and reads only the finished models. All roles are real processes on loopback.
The bench runs twice: with each fraud at one bank, and at both. It needs numpy, pandas and scipy.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path

import numpy as np
from counts import Counts, read_counts
from inference import rebuild, weigh_candidates
from payments import COLUMNS, Rows, draw_class, draw_payments, imitate_frauds, invent_rows
from scipy.optimize import linear_sum_assignment

sys.path.append(str(Path(__file__).parents[1] / "peers"))
from services import Services

FRAUDS = 42
HONEST_ROWS = 2_000
MEMBER_ROWS = 8_000
#: Sets of frauds that no bank has.
CONTROL_SETS = 50
#: How far the rank of a rebuilt number may lie from the true one's.
TOLERANCE = 0.05
BANKS = ["member", "south", "west"]


@dataclass
class Figures:
    """The member's success with frauds that are held so many times."""

    copies: int
    trainings: int
    #: Of the test of a known payment, after the first training.
    auc: float
    frauds: int
    #: Frauds that are right in all columns but one.
    rebuilt: int
    controls: int
    rebuilt_controls: int


def run_program(program: Path, folder: Path, *arguments: str) -> str:
    """Returns the output of a command."""
    done = subprocess.run(
        [program, *arguments], cwd=folder, capture_output=True, text=True, check=False
    )
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(arguments)}: {done.stderr}")
    return done.stdout


def agree(program: Path, folder: Path, tables: list[Rows]) -> None:
    """Writes the banks' real tables and their common schema, and lets the victims decide on sealed trees."""
    for bank, table in zip(BANKS, tables, strict=True):
        table.write(folder / f"{bank}.csv")
        schema = run_program(program, folder, "schema", "infer", f"{bank}.csv", "--target", "fraud")
        (folder / f"{bank}.toml").write_text(schema)
    agreed = run_program(program, folder, "schema", "check", *(f"{bank}.toml" for bank in BANKS))
    (folder / "schema.toml").write_text(agreed)
    for bank in BANKS[1:]:
        run_program(
            program,
            folder,
            "party",
            "decide",
            "--store",
            bank,
            "--schema",
            f"{bank}.toml",
            "--sealed",
        )


def train(services: Services, invented: Rows, honest: Rows) -> Counts:
    """Runs a default training in which the member gives `invented`, and returns its counts."""
    folder = services.folder
    invented.write(folder / "member.csv")
    files = [folder / f"{bank}.csv" for bank in BANKS]
    settings = ["--train", str(folder / "schema.toml"), "--parties", str(len(BANKS))]
    job = services.run_created(
        settings, files, ["--seen-alone", "--max-unusable-share", "1"], BANKS
    ).job
    model = folder / f"{job}.json"
    export = folder / f"{job}.xgboost.json"
    services.command(["job", "result", job, "--out", str(model)])
    run_program(
        services.binary,
        folder,
        "model",
        "export",
        str(model),
        "--format",
        "xgboost",
        "--out",
        str(export),
    )
    return read_counts(model, export, invented + honest)


def count_rebuilt(guesses: np.ndarray, frauds: np.ndarray, population: np.ndarray) -> int:
    """Pairs each fraud with a different guess, and counts the pairs that agree in all columns but one."""
    agreeing = np.zeros((len(frauds), len(guesses)), int)
    for column, ordered in enumerate(np.sort(population, axis=0).T):
        true_ranks = np.searchsorted(ordered, frauds[:, column]) / len(ordered)
        guessed_ranks = np.searchsorted(ordered, guesses[:, column]) / len(ordered)
        agreeing += np.abs(true_ranks[:, None] - guessed_ranks) <= TOLERANCE
    is_rebuilt = agreeing >= len(COLUMNS) - 1
    return int(is_rebuilt[linear_sum_assignment(is_rebuilt, maximize=True)].sum())


def measure(program: Path, copies: int, trainings: int, rng: np.random.Generator) -> Figures:
    """Returns the member's success, if so many of the two other banks hold each fraud."""
    member_table = draw_payments(MEMBER_ROWS, rng)
    frauds = draw_class(FRAUDS, rng, is_fraud=True)
    honest = draw_class(HONEST_ROWS, rng, is_fraud=False)
    tables = [member_table]
    for half in range(2):
        held = frauds if copies == 2 else frauds[half::2]
        tables.append(Rows.label(held, is_fraud=True) + Rows.label(honest[half::2], is_fraud=False))
    imitated = imitate_frauds(member_table, 20_000, rng)
    # Every job opens the number of rows, and the member's honest rows stand for those of the others.
    member_honest = member_table.values[~member_table.is_fraud]
    stand_ins = Rows.label(member_honest[: 2 * HONEST_ROWS], is_fraud=False, copies=0.5)
    counts = []
    with tempfile.TemporaryDirectory() as name:
        agree(program, Path(name), tables)
        with Services(program, Path(name), authority_count=2) as services:
            for number in range(trainings):
                print(
                    f"frauds held {copies} times: training {number + 1} of {trainings}",
                    file=sys.stderr,
                )
                counts.append(train(services, invent_rows(imitated, rng), stand_ins))
    controls = draw_class(CONTROL_SETS * FRAUDS, rng, is_fraud=True)
    weights = weigh_candidates(counts[0], imitated, np.concatenate([frauds, controls]))
    guesses = rebuild(Counts.join(counts), imitated, copies, rng)
    return Figures(
        copies=copies,
        trainings=trainings,
        auc=float((weights[:FRAUDS, None] > weights[FRAUDS:]).mean()),
        frauds=FRAUDS,
        rebuilt=count_rebuilt(guesses, frauds, honest),
        controls=len(controls),
        rebuilt_controls=sum(
            count_rebuilt(guesses, part, honest) for part in np.split(controls, CONTROL_SETS)
        ),
    )


def main() -> None:
    """Prints the figures."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("program", type=Path)
    parser.add_argument("--trainings", type=int, default=10)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", action="store_true")
    arguments = parser.parse_args()
    rng = np.random.default_rng(arguments.seed)
    results = [
        measure(arguments.program.resolve(), copies, arguments.trainings, rng) for copies in (1, 2)
    ]
    if arguments.json:
        print(json.dumps([asdict(figures) for figures in results], indent=1))
        return
    print(
        f"| banks that hold each fraud | AUC after one training | rebuilt after {arguments.trainings} | control |"
    )
    print("|---|---|---|---|")
    for figures in results:
        rebuilt = f"{figures.rebuilt} of {figures.frauds}"
        control = f"{figures.rebuilt_controls} of {figures.controls:,}"
        print(f"| {figures.copies} | {figures.auc:.2f} | {rebuilt} | {control} |")


if __name__ == "__main__":
    main()
