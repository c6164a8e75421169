"""Schemas: the columns that all parties of a job agree on."""

from __future__ import annotations

import json
import os
import re
import tempfile
import tomllib
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from os import PathLike
from typing import Any

from . import _core
from .frames import to_frame

#: The `scale_log2` of a number without a range.
_OPEN_SCALE = 900


def _toml_pairs(table: Mapping[str, Any]) -> list[str]:
    """Returns `key = value` in TOML for each value that is not `None`."""
    return [
        f"{key if re.fullmatch(r'[A-Za-z0-9_-]+', key) else _toml(key)} = {_toml(value)}"
        for key, value in table.items()
        if value is not None
    ]


def _toml(value: Any) -> str:
    """Returns a value in TOML. A list of tables gets one line for each table."""
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_toml_pairs(value))} }}"
    if isinstance(value, list | tuple):
        if any(isinstance(one, Mapping) for one in value):
            return "[\n" + "".join(f"  {_toml(one)},\n" for one in value) + "]"
        return f"[{', '.join(map(_toml, value))}]"
    # TOML writes other values as JSON does, but it also escapes DEL.
    return json.dumps(value, ensure_ascii=False, allow_nan=False).replace("\x7f", "\\u007f")


@dataclass(frozen=True)
class Schema:
    """A description of one party's columns, or of the columns that several agree on."""

    #: The file that `quorate schema` prints, as a dictionary.
    fields: Mapping[str, Any]

    @classmethod
    def read(cls, path: str | PathLike[str]) -> Schema:
        """Reads the file that `quorate schema` prints."""
        with open(os.path.expanduser(path), "rb") as file:
            return cls(tomllib.load(file))

    def save(self, path: str | PathLike[str]) -> None:
        """Writes a schema file, which `Schema.read` and the program's commands read."""
        text = "".join(f"{line}\n" for line in _toml_pairs(self.fields))
        _core.write_file(os.path.expanduser(path), text.encode())

    @classmethod
    def infer(
        cls,
        data: Any,
        target: str | None = None,
        *,
        identifiers: Sequence[str] = (),
        categorical: Sequence[str] = (),
        ignore: Sequence[str] = (),
        keep: Sequence[str] = (),
        positive: str | None = None,
        weight: str | None = None,
        numeric: Sequence[str] = (),
        customer: str | None = None,
        placeholders: Sequence[str] = (),
        large_customers: bool = False,
        exact: bool = False,
    ) -> Schema:
        """Infers a schema that you can share: it has noise, and rare values are omitted.

        Each schema that you send costs epsilon 1. With `exact`, it has no noise, which suits small tables: one row
        can then decide a range or a kind, and one customer can add a level.

        `target` is the column to predict: classes, or a number if `numeric` names it. `categorical` names columns
        that hold codes, `numeric` those that hold amounts or counts, and `ignore` those to omit.
        Columns that seem to identify people or accounts are omitted with a warning, unless `keep` names them.
        `positive` is the positive class. The default is the class that means fraud, default or yes, or else the
        rarer one. `weight` is the column with the number of rows for which each row stands. `customer` is the
        column that tells customers apart, so that the epsilon of private trees covers all rows of one. A key with
        a large share of the rows is an error, unless `placeholders` lists it or `large_customers` confirms it.
        With noise, so is a repeating identifier that neither `customer` nor `ignore` names.
        """
        request = {
            "target": target,
            "identifiers": list(identifiers),
            "positive": positive,
            "weight": weight,
            "customer": customer,
            "placeholders": [str(key) for key in placeholders],
            "large_customers": large_customers,
            "categorical": list(categorical),
            "numeric": list(numeric),
            "ignore": list(ignore),
            "keep": list(keep),
            "exact": exact,
        }
        try:
            answer = json.loads(_core.infer(to_frame(data), json.dumps(request)))
        except _core.Error as error:
            if " --" in str(error):
                error.args = (f"{error}. In Python, these flags are arguments of Schema.infer",)
            raise
        for note in answer["notes"]:
            warnings.warn(note, stacklevel=2)
        return cls(tomllib.loads(answer["text"]))

    @classmethod
    def join(cls, *schemas: Schema, **named: Schema) -> Schema:
        """Merges schemas into one that fits them all. You can pass them by party name.

        Raises `ValueError` if they conflict, with one line per conflict and the setting that resolves it. Warns of
        what may be wrong, such as another unit, and of what is left out.
        """
        parties = {f"party-{number}": one for number, one in enumerate(schemas, 1)} | named
        if not all(isinstance(one, Schema) for one in parties.values()):
            raise TypeError(
                "give each schema as an argument: join(*a_list), or join(**a_dictionary)"
            )
        asked = json.dumps([(name, dict(one.fields)) for name, one in parties.items()])
        answer = json.loads(_core.join(asked))
        for doubt in answer["warnings"]:
            warnings.warn(doubt, stacklevel=2)
        if "conflicts" in answer:
            lines = [
                f"{', '.join(one['parties'])}: column {one['column']}: {one['what']}; it may add: {one['line']}"
                for one in answer["conflicts"]
            ]
            raise ValueError("the schemas contradict each other:\n" + "\n".join(lines))
        return cls(tomllib.loads(answer["text"]))

    @property
    def columns(self) -> list[str]:
        """Names of the features."""
        return [one["name"] for one in self.fields["columns"] if "role" not in one["kind"]]

    @property
    def positive(self) -> str | None:
        """The positive class, if there are two classes."""
        return self.fields.get("positive")

    @property
    def target(self) -> str | None:
        """Name of the column to predict."""
        return self.fields.get("target")

    def ranges(self) -> dict[str, tuple[float, float]]:
        """The midpoint and the half-width of each numeric column's declared range."""
        found = {}
        for column in self._job_ranges()["columns"]:
            kind = column["kind"]
            if isinstance(kind, Mapping):
                number = kind.get("numeric") or kind.get("measure")
                if number and number["scale_log2"] != _OPEN_SCALE:
                    found[column["name"]] = (number["offset"], 2.0 ** number["scale_log2"])
        return found

    def _job_ranges(self) -> dict[str, Any]:
        """Returns `columns` as a job writes them, `expected`, and `real`, a numeric target's range or `None`."""
        found: dict[str, Any] = json.loads(_core.job_ranges(json.dumps(dict(self.fields))))
        return found

    def for_job(self) -> dict[str, Any]:
        """Returns the part of the schema that goes into a job."""
        if not self.fields.get("target"):
            raise ValueError(
                "this schema has no target: infer it with the column to predict, or any category"
            )
        found: dict[str, Any] = json.loads(_core.job_schema(json.dumps(dict(self.fields))))
        return found


@contextmanager
def _schema_file(schema: Schema | str | PathLike[str] | None) -> Iterator[str | None]:
    """Yields the path of a schema file. A `Schema` is written to a temporary file."""
    if isinstance(schema, Schema):
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "schema.toml")
            schema.save(path)
            yield path
    elif isinstance(schema, str | PathLike):
        yield os.path.expanduser(schema) or None
    elif schema is None:
        yield None
    else:
        raise TypeError(f"schema must be a Schema or a path, not {type(schema).__name__}")
