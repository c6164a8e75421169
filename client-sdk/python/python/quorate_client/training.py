"""Trains a model on several banks' tables on this machine, by `quorate train`."""

from __future__ import annotations

import csv
import io
import json
import os
import re
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path
from typing import Any, ClassVar, Self, overload

import numpy as np
from numpy.typing import NDArray

from . import _core, binary
from .frames import to_frame
from .results import Model, PaymentScores, _check_class
from .schema import Schema

SchemaSource = Schema | str | PathLike[str]


@dataclass(frozen=True)
class _PackedModel:
    """A model that only the program can score with."""

    document: Mapping[str, Any] = field(repr=False)
    #: The public class that reads this kind of file, also for its subclasses.
    _class_name: ClassVar[str]

    @classmethod
    def read(cls, path: str | PathLike[str]) -> Self:
        """Reads the file of `save`, or the program's file of the same kind of model."""
        file = Path(path).expanduser()
        document = json.loads(file.read_text(encoding="utf-8"))
        _check_class(document, cls._class_name, file)
        return cls(document)

    def save(self, path: str | PathLike[str]) -> None:
        """Writes the file that `quorate predict` reads."""
        _core.write_file(Path(path).expanduser(), json.dumps(self.document).encode())


@dataclass(frozen=True)
class JoinedModel(_PackedModel):
    """A vertical model with the parts of all parties, as `train` returns it for an `identifier`."""

    _class_name = "JoinedModel"

    def scores(self, tables: Sequence[Any]) -> NDArray[np.float64]:
        """Returns a value for each class and each row of the label holder, or NaN if a row has no score.

        Args:
            tables: One frame or file for each party. Frames with the same columns need the order of the training.
        """
        first, count = 1 + len(self.document["identifiers"]), len(self.document["outputs"])
        lines = self._predict(tables)
        cells = [[cell or "nan" for cell in line[first : first + count]] for line in lines]
        values = np.array(cells, dtype=np.float64).reshape(-1, count)
        if count > 1:
            return values
        return np.hstack([-values if self.document["model"] == "svm" else 1 - values, values])

    def notes(self, tables: Sequence[Any]) -> list[str]:
        """Returns for each row why it has no score, or only that of its own columns. Other rows get `""`."""
        place = 1 + len(self.document["identifiers"]) + len(self.document["outputs"])
        return [line[place] for line in self._predict(tables)]

    def _predict(self, tables: Sequence[Any]) -> list[list[str]]:
        return _predict(self.document, [(f"bank-{at}", one) for at, one in _number(tables)])


@dataclass(frozen=True)
class PaymentsModel(_PackedModel):
    """A fraud model, as `train_payments` returns it. It holds the training's account numbers."""

    _class_name = "PaymentsModel"

    def scores(
        self, payments: Any, accounts: Mapping[str, Any], *, alert_at: float = 0.2
    ) -> PaymentScores:
        """Returns a score or a note for every payment, in their order.

        Args:
            payments: The network's frame or file. It needs no labels.
            accounts: Each bank's current frame or file, by the bank's name.
            alert_at: Threshold of the result's `alerts`, which are all that a deployment would return.
        """
        lines = _predict(self.document, _name_parties(payments, accounts))
        values, alone = (
            np.array([line[column] or "nan" for line in lines], dtype=np.float64)
            for column in (2, 3)
        )
        ids, notes = [line[1] for line in lines], [line[4] for line in lines]
        rows = np.arange(len(lines), dtype=np.int64)
        alerts = PaymentScores._rank(alone, values >= alert_at)
        return PaymentScores(rows, values, ids, alone, notes, alerts)


def _predict(model: Mapping[str, Any], tables: Sequence[tuple[str, Any]]) -> list[list[str]]:
    """Returns the lines of `quorate predict` for named tables."""
    with tempfile.TemporaryDirectory(prefix="quorate-") as name, ExitStack() as stack:
        path, inherited = Path(name) / "model.json", list[int]()
        files = [_place(one, path.with_name(party), stack, inherited) for party, one in tables]
        _core.write_file(path, json.dumps(model).encode())
        printed = binary.run("predict", "--", str(path), *files, stacklevel=5, inherited=inherited)
    return list(csv.reader(io.StringIO(printed)))[1:]


def _place(table: Any, stem: Path, stack: ExitStack, inherited: list[int]) -> str:
    """Returns the path of a file, or holds a frame in memory under the name `stem`."""
    if isinstance(table, str | PathLike):
        return os.path.expanduser(table)
    link = stem.with_name(f"{stem.name}.csv")
    inherited.append(stack.enter_context(_hold_in_memory(table, link)))
    return str(link)


def _name_parties(payments: Any, accounts: Mapping[str, Any]) -> list[tuple[str, Any]]:
    """Returns the network's table and the banks'. The program knows a bank by the name of its file."""
    for bank, table in accounts.items():
        if isinstance(table, str | PathLike):
            name, start = (re.sub(r"[\W_]", "", one).lower() for one in (Path(table).name, bank))
            if not name.startswith(start):
                raise ValueError(f"the name of {table} must begin with {bank}; or pass a frame")
    return [("network", payments), *accounts.items()]


def train_payments(
    payments: Any,
    accounts: Mapping[str, Any],
    *,
    schema: str | PathLike[str] | None = None,
    **flags: Any,
) -> PaymentsModel:
    """Trains a fraud model on a network's labelled payments, and prints its gain over the network alone.

    All roles run on this machine, so the call protects nothing.

    Args:
        payments: The network's frame or file.
        accounts: Each bank's frame or file, by the bank's name in the payments.
        schema: File whose keys `rename`, `values`, `units` and `zones` map the tables' columns.
        flags: Other flags of `quorate train`, such as `epsilon=2` or `model="forest"`.
    """
    with tempfile.TemporaryDirectory(prefix="quorate-") as name, ExitStack() as stack:
        folder, inherited = Path(name), list[int]()
        tables = _name_parties(payments, accounts)
        files = [_place(one, folder / party, stack, inherited) for party, one in tables]
        words = _spell_flags({"schema": schema, "out": folder / "model.json"} | flags)
        line = ["train", "--until-stdin-closes", "--payments", *words, "--", *files]
        print(binary.follow(*line, folder=folder, names_result=False, inherited=inherited), end="")
        return PaymentsModel.read(folder / "model.json")


@overload
def train(
    tables: Any,
    target: str | None = None,
    *,
    schema: SchemaSource | Sequence[SchemaSource] | None = None,
    out: str | PathLike[str] | None = None,
    identifier: None = None,
    **flags: Any,
) -> Model: ...


@overload
def train(
    tables: Any,
    target: str | None = None,
    *,
    schema: SchemaSource | Sequence[SchemaSource] | None = None,
    out: str | PathLike[str] | None = None,
    identifier: str | Sequence[str],
    **flags: Any,
) -> JoinedModel: ...


def train(
    tables: Any,
    target: str | None = None,
    *,
    schema: SchemaSource | Sequence[SchemaSource] | None = None,
    out: str | PathLike[str] | None = None,
    identifier: str | Sequence[str] | None = None,
    **flags: Any,
) -> Model | JoinedModel:
    """Trains one model on the tables of several banks, and prints each bank's own result beside the joint one.

    The model is private with epsilon 4, as in a deployment, unless a flag names another protection. All roles run on
    this machine, so the call itself protects nothing. Frames stay in memory, and the roles end with this process.

    Args:
        tables: A list with one frame or file for each bank. A single table is split among three simulated banks.
        target: Column to predict.
        schema: The schema, or a list with one for each table. By default it is inferred.
        out: File for the model. The report page goes beside it, with the ending `.html`.
        identifier: Column that identifies a row, if the tables hold different columns of the same people.
        flags: Other flags of `quorate train`, such as `trees=50`, `ignore=["fold"]` or `epsilon=2`.
    """
    if target is None and schema is None:
        raise TypeError("train needs the column to predict (target), or a schema")
    with tempfile.TemporaryDirectory(prefix="quorate-") as name, ExitStack() as stack:
        folder, inherited = Path(name), list[int]()

        def store(given: Any, place: Path) -> str:
            if isinstance(given, str | PathLike):
                return os.path.expanduser(given)
            if isinstance(given, Schema):
                given.save(place)
            else:
                inherited.append(stack.enter_context(_hold_in_memory(given, place)))
            return str(place)

        model = Path(out).expanduser() if out is not None else folder / "model.json"
        frames = [
            to_frame(one) for _, one in _number(tables) if not isinstance(one, str | PathLike)
        ]
        if schema is None:
            flags |= _declare_categories(frames, flags, identifier)
        given = iter(frames)
        files = [
            store(
                one if isinstance(one, str | PathLike) else next(given), folder / f"bank-{at}.csv"
            )
            for at, one in _number(tables)
        ]
        schemas = [store(one, folder / f"bank-{at}.toml") for at, one in _number(schema)]
        words = _spell_flags(
            {"target": target, "schema": schemas, "out": model, "identifier": identifier} | flags
        )
        line = ["train", "--until-stdin-closes", *words, "--", *files]
        printed = binary.follow(
            *line, folder=folder, names_result=out is not None, inherited=inherited
        )
        print(printed, end="")
        return Model.read(model) if identifier is None else JoinedModel.read(model)


def _declare_categories(
    frames: list[_core.Frame], flags: Mapping[str, Any], identifier: str | Sequence[str] | None
) -> dict[str, Any]:
    """Returns the flag `categorical` with the frames' categories of numbers, because CSV loses that type."""
    named, numeric = (
        [] if own is None else [own] if isinstance(own, str) else list(own)
        for own in (flags.get("categorical"), flags.get("numeric"))
    )
    coded = {name for frame in frames for name in frame.coded_columns}
    if identifier is None:
        coded = coded.intersection(*(frame.shape[1] for frame in frames))
    else:
        coded -= {identifier} if isinstance(identifier, str) else set(identifier)
    return {"categorical": [*named, *sorted(coded.difference(",".join(numeric).split(",")))]}


def _number(given: Any) -> Iterator[tuple[int, Any]]:
    """Numbers the items of a list, or a single item, from 1."""
    items = given if isinstance(given, list | tuple) else [] if given is None else [given]
    return enumerate(items, 1)


@contextmanager
def _hold_in_memory(table: Any, link: Path) -> Iterator[int]:
    """Yields the descriptor of a table in memory. Processes that inherit it can read the table at `link`."""
    with open(os.memfd_create(link.name), "w", encoding="utf-8") as file:
        file.write(_core.to_csv(to_frame(table)))
        file.flush()
        link.symlink_to(f"/proc/self/fd/{file.fileno()}")
        yield file.fileno()


def _spell_flags(flags: Mapping[str, Any]) -> Iterator[str]:
    """Yields keyword arguments as flags. A list repeats its flag, and a dictionary gives `key=value` for each item."""
    for name, value in flags.items():
        flag = "--rounds" if name == "trees" else f"--{name.replace('_', '-')}"
        if isinstance(value, Mapping):
            yield from (f"{flag}={key}={one}" for key, one in value.items())
        elif name == "positive" and value is not None:
            # A boolean is a class here, and no switch.
            yield f"{flag}={value}"
        elif value is True:
            yield flag
        elif value is not None and value is not False:
            many = isinstance(value, Iterable) and not isinstance(value, str)
            yield from (f"{flag}={one}" for one in (value if many else [value]))
