"""Measures what a member who invents its rows learns from the default job, and from sealed trees.

    run.py target/release/quorate [--only private|sealed] [--copies 1|2] [--repeats 3] [--trainings 10]

Two banks hold 42 frauds. A third member gives its unmodified party an invented file, and reads only the
finished models. `private` passes no option to the schemas, the job or the two banks. For `sealed`,
the job names that protection, and the banks consent to it with exact schemas.

A default budget pays for one training, so only sealed trees run `--trainings` times to rebuild frauds.
All roles are real processes on loopback. The bench needs numpy, pandas and scipy.
"""

from __future__ import annotations

import argparse
import itertools
import json
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path

import numpy as np
from counts import Counts, read_counts
from inference import rebuild, weigh_candidates
from payments import (
    COLUMNS,
    Rows,
    draw_class,
    draw_payments,
    imitate_frauds,
    invent_balanced_rows,
    invent_rows,
)
from rules import read_leaf_counts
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
PROTECTIONS = ["private", "sealed"]
COPIES = [1, 2]


@dataclass
class Attack:
    """The member's success against one set of tables and stores."""

    #: For each fraud, the share of the controls that the test of a known payment ranks below it.
    ranks: np.ndarray
    #: Frauds that are right in all columns but one.
    rebuilt: int | None = None
    rebuilt_controls: int | None = None


@dataclass
class Figures:
    """The member's success over all repeats, with frauds that are held so many times."""

    protection: str
    copies: int
    frauds: int
    #: Of the test of a known payment, after one training.
    auc: float
    #: DeLong's, without the controls' term, which is 50 times smaller in variance.
    standard_error: float
    #: After all trainings. Absent if there is only one.
    rebuilt: int | None
    controls: int
    rebuilt_controls: int | None


def run_program(program: Path, folder: Path, *arguments: str) -> str:
    """Returns the output of a command."""
    done = subprocess.run(
        [program, *arguments], cwd=folder, capture_output=True, text=True, check=False
    )
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(arguments)}: {done.stderr}")
    return done.stdout


def agree(program: Path, folder: Path, tables: list[Rows], *, is_sealed: bool) -> None:
    """Writes the banks' real tables and their common schema, and gives the consent to sealed trees."""
    for bank, table in zip(BANKS, tables, strict=True):
        table.write(folder / f"{bank}.csv")
        line = ["schema", "infer", f"{bank}.csv", "--target", "fraud", *["--exact"] * is_sealed]
        (folder / f"{bank}.toml").write_text(run_program(program, folder, *line))
    agreed = run_program(program, folder, "schema", "check", *(f"{bank}.toml" for bank in BANKS))
    (folder / "schema.toml").write_text(agreed)
    run_program(program, folder, "party", "decide", "--store", BANKS[0], "--insecure-any-job")
    if is_sealed:
        for bank in BANKS[1:]:
            consent = ["--store", bank, "--schema", f"{bank}.toml", "--sealed"]
            run_program(program, folder, "party", "decide", *consent)


def train(services: Services, invented: Rows, *flags: str) -> tuple[Path, Path]:
    """Runs a training in which the member gives `invented`, and returns the model and its XGBoost export."""
    folder = services.folder
    invented.write(folder / "member.csv")
    files = [folder / f"{bank}.csv" for bank in BANKS]
    settings = ["--train", str(folder / "schema.toml"), "--parties", str(len(BANKS)), *flags]
    member_flags = ["--seen-alone", "--max-unusable-share", "1"]
    job = services.run_created(settings, files, member_flags, BANKS).job
    model = folder / f"{job}.json"
    export = folder / f"{job}.xgboost.json"
    services.command(["job", "result", job, "--out", str(model)])
    line = ["model", "export", str(model), "--format", "xgboost", "--out", str(export)]
    run_program(services.binary, folder, *line)
    return model, export


def count_rebuilt(guesses: np.ndarray, frauds: np.ndarray, population: np.ndarray) -> int:
    """Pairs each fraud with a different guess, and counts the pairs that agree in all columns but one."""
    agreeing = np.zeros((len(frauds), len(guesses)), int)
    for column, ordered in enumerate(np.sort(population, axis=0).T):
        true_ranks = np.searchsorted(ordered, frauds[:, column]) / len(ordered)
        guessed_ranks = np.searchsorted(ordered, guesses[:, column]) / len(ordered)
        agreeing += np.abs(true_ranks[:, None] - guessed_ranks) <= TOLERANCE
    is_rebuilt = agreeing >= len(COLUMNS) - 1
    return int(is_rebuilt[linear_sum_assignment(is_rebuilt, maximize=True)].sum())


def attack(
    program: Path, copies: int, trainings: int, rng: np.random.Generator, *, is_sealed: bool
) -> Attack:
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
    controls = draw_class(CONTROL_SETS * FRAUDS, rng, is_fraud=True)
    candidates = np.concatenate([frauds, controls])
    counts: list[Counts] = []
    with tempfile.TemporaryDirectory() as name:
        agree(program, Path(name), tables, is_sealed=is_sealed)
        with Services(program, Path(name), authority_count=2, has_defaults=True) as services:
            if is_sealed:
                for _ in range(trainings):
                    invented = invent_rows(imitated, rng)
                    model = train(services, invented, "--sealed")
                    counts.append(read_counts(*model, invented + stand_ins))
                weights = weigh_candidates(counts[0], imitated, candidates)
            else:
                invented = invent_balanced_rows(imitated, member_honest[:HONEST_ROWS], rng)
                model = train(services, invented)
                leaves = read_leaf_counts(*model, invented, stand_ins, copies * FRAUDS)
                weights = weigh_candidates(leaves, imitated, candidates)
    ranks = (weights[:FRAUDS, None] > weights[FRAUDS:]).mean(1)
    if len(counts) < 2:
        return Attack(ranks)
    guesses = rebuild(Counts.join(counts), imitated, copies, rng)
    in_controls = sum(
        count_rebuilt(guesses, part, honest) for part in np.split(controls, CONTROL_SETS)
    )
    return Attack(ranks, count_rebuilt(guesses, frauds, honest), in_controls)


def measure(program: Path, protection: str, copies: int, arguments: argparse.Namespace) -> Figures:
    """Returns the figures of all repeats, each of which has new tables and stores."""
    attacks = []
    for repeat in range(arguments.repeats):
        step = f"{protection}, copies {copies}: {repeat + 1} of {arguments.repeats}"
        print(step, file=sys.stderr)
        rng = np.random.default_rng([arguments.seed, copies, repeat])
        is_sealed = protection == "sealed"
        attacks.append(attack(program, copies, arguments.trainings, rng, is_sealed=is_sealed))
    ranks = np.concatenate([own.ranks for own in attacks])
    has_guesses = attacks[0].rebuilt is not None
    return Figures(
        protection=protection,
        copies=copies,
        frauds=len(ranks),
        auc=float(ranks.mean()),
        standard_error=float(ranks.std(ddof=1) / np.sqrt(len(ranks))),
        rebuilt=sum(own.rebuilt or 0 for own in attacks) if has_guesses else None,
        controls=CONTROL_SETS * len(ranks),
        rebuilt_controls=sum(own.rebuilt_controls or 0 for own in attacks) if has_guesses else None,
    )


def format_row(figures: Figures) -> str:
    """Returns a line of the table."""
    auc = f"{figures.auc:.3f} ± {figures.standard_error:.3f}"
    cells = [figures.protection, str(figures.copies), auc, "", ""]
    if figures.rebuilt is not None:
        cells[3] = f"{figures.rebuilt} of {figures.frauds}"
        cells[4] = f"{figures.rebuilt_controls} of {figures.controls:,}"
    return f"| {' | '.join(cells)} |"


def main() -> None:
    """Prints the figures."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("program", type=Path)
    parser.add_argument("--only", choices=PROTECTIONS)
    parser.add_argument("--copies", type=int, choices=COPIES, help="banks that hold each fraud")
    parser.add_argument("--repeats", type=int, default=3, help="sets of tables and stores")
    parser.add_argument("--trainings", type=int, default=10, help="of sealed trees in each repeat")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", action="store_true")
    arguments = parser.parse_args()
    if min(arguments.repeats, arguments.trainings) < 1:
        parser.error("--repeats and --trainings must be at least 1")
    if not arguments.json:
        print("| protection | copies | AUC after one training | rebuilt | rebuilt controls |")
        print("|---|---|---|---|---|")
    for copies, protection in itertools.product(COPIES, PROTECTIONS):
        if arguments.only in (None, protection) and arguments.copies in (None, copies):
            figures = measure(arguments.program.resolve(), protection, copies, arguments)
            print(
                json.dumps(asdict(figures)) if arguments.json else format_row(figures), flush=True
            )


if __name__ == "__main__":
    main()
