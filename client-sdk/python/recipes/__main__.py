"""Runs the recipes among three banks on this machine. Fails if a result differs from its pooled twin."""

import argparse
import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from importlib import import_module
from itertools import product
from pathlib import Path
from pkgutil import iter_modules
from typing import Any

import torch

from . import experiments, pretrained, short
from .banks import start_services
from .core import Plan
from .trial import TOLERANCE, Trial, measure_gap

RECIPES = [module.name for module in iter_modules(experiments.__path__)]
SHORT_PLAN = Plan(steps=3, rate=1e-2, seed=1)
Record = dict[str, Any]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m recipes", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument(
        "--only", nargs="+", choices=RECIPES, metavar="RECIPE", help="some of: %(choices)s"
    )
    choice.add_argument(
        "--model", help="instead of the experiments, run three steps on this Hugging Face model"
    )
    parser.add_argument(
        "--seeds", nargs="+", type=int, default=[4, 5, 6], help="default: 4 5 6; tune on 0"
    )
    parser.add_argument(
        "--banking77", type=Path, metavar="FOLDER", help="the folder with train.csv, for linc"
    )
    parser.add_argument(
        "--pooled", action="store_true", help="run only the twins, without services"
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object for each run")
    arguments = parser.parse_args()
    if arguments.banking77 and not any(arguments.banking77.glob("train.csv*")):
        parser.error(f"{arguments.banking77} has no train.csv")
    if not arguments.banking77 and "linc" in (arguments.only or []):
        parser.error("linc needs --banking77 FOLDER")
    return arguments


@contextmanager
def start_trial(arguments: argparse.Namespace, seed: int) -> Iterator[Trial]:
    """Gives each run its own services, so that it frees its disk space."""
    with nullcontext() if arguments.pooled else start_services() as services:
        yield Trial(seed, services, arguments.banking77)


def run_experiments(arguments: argparse.Namespace) -> Iterator[Record]:
    names = arguments.only or RECIPES
    if "linc" in names and not arguments.banking77:
        print("skipping linc, which needs --banking77 FOLDER", file=sys.stderr)
        names = [name for name in names if name != "linc"]
    runs = list(product(names, arguments.seeds))
    for number, (name, seed) in enumerate(runs, 1):
        print(f"[{number}/{len(runs)}] {name}, seed {seed}", file=sys.stderr)
        with start_trial(arguments, seed) as trial:
            outcome = import_module(f"{experiments.__name__}.{name}").run(trial)
        yield {"recipe": name, "seed": seed, **outcome._asdict(), "gap": trial.gap}


def run_pretrained(arguments: argparse.Namespace) -> Iterator[Record]:
    model, encode = pretrained.load(arguments.model)
    pretrained.unfreeze_vectors(model, short.LAYER)
    runs = short.list_runs(model, encode, SHORT_PLAN)
    for number, (name, run) in enumerate(runs.items(), 1):
        print(f"[{number}/{len(runs)}] {name}, {arguments.model}", file=sys.stderr)
        with start_trial(arguments, SHORT_PLAN.seed) as trial:
            result = trial.run_jointly(*run)
        figures: dict[str, float] = {"values": run.values}
        if isinstance(result, type(model)):
            figures["largest change"] = measure_gap(result, model)
        yield {"recipe": name, "model": arguments.model, "figures": figures, "gap": trial.gap}


def describe(record: Record) -> str:
    title = record["recipe"]
    if "held" in record:
        title += f", seed {record['seed']}, {'held' if record['held'] else 'failed'}"
    figures = [f"{name} {round(value, 3):g}" for name, value in record["figures"].items()]
    if record["gap"] is not None:
        figures.append(f"gap to the pooled twin {record['gap']:.0e}")
    return f"{title}: {'; '.join(figures)}"


def main() -> None:
    arguments = parse_arguments()
    torch.set_num_threads(1)
    run = run_pretrained if arguments.model else run_experiments
    differing = set()
    for record in run(arguments):
        print(json.dumps(record) if arguments.json else describe(record), flush=True)
        if not arguments.pooled and record["gap"] > TOLERANCE:
            differing.add(record["recipe"])
    if differing:
        sys.exit(f"more than {TOLERANCE} from the pooled twin: {', '.join(sorted(differing))}")


if __name__ == "__main__":
    main()
