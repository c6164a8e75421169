"""The results of jobs, as Python values."""

from __future__ import annotations

import json
import sys
import tempfile
import textwrap
import warnings
import weakref
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from functools import cached_property
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from . import _core, binary
from .frames import _parse_labels, to_frame
from .schema import Schema, _schema_file

if TYPE_CHECKING:
    from .party import Job


#: Maximum number of lines of a list in a summary.
SHOWN = 8

#: The frame, party and schema behind each `Model`, by its `id`. They are no attribute, so no pickle contains them.
_training_rows: dict[int, tuple[_core.Frame, str, Schema | None]] = {}


def _summary(title: str, lines: Iterable[str]) -> str:
    """Returns a result's summary for a notebook: a title and the first lines."""
    all_lines = [textwrap.shorten(line, 150, placeholder=" …") for line in lines]
    more = [f"… and {len(all_lines) - SHOWN} more"] if len(all_lines) > SHOWN else []
    return "\n  ".join([title, *all_lines[:SHOWN], *more])


def _figures(found: Mapping[str, Any]) -> str:
    names = ("average_precision", "recall", "auc", "accuracy", "log_loss", "rmse", "trimmed_rmse")
    known = [f"{name} {found[name]:.4g}" for name in names if found.get(name) is not None]
    return ", ".join([f"{found['rows']} rows", *known])


def _check_class(document: Any, reader: str, path: Path) -> None:
    """Raises `Error` if a model's file needs another class than its `reader`."""
    kind = document.get("kind") if isinstance(document, dict) else None
    needed = {"vertical": "JoinedModel", "payments": "PaymentsModel"}.get(str(kind), "Model")
    if needed != reader:
        error = _core.Error(f"{path} is no {reader}; read it with {needed}.read")
        error.code = "CONFIG"
        raise error


@dataclass(frozen=True)
class Opened:
    """An opened sum."""

    #: The sum.
    values: npt.NDArray[np.int64]
    #: Names of the contributors.
    members: list[str]
    #: Round number, starting at 0.
    round: int


@dataclass(frozen=True)
class Mean:
    """The metadata of a mean."""

    #: Names of the contributors.
    members: list[str]
    #: Total number of rows.
    rows: int
    #: Round number, starting at 0.
    round: int


@dataclass(frozen=True)
class Number:
    """The statistics of a numeric column over all parties."""

    #: Name of the column.
    name: str
    #: Rows with a value.
    rows: int
    #: Mean.
    mean: float
    #: Standard deviation of the population.
    std: float
    #: One value per bucket, in ascending order. It differs from each value in the bucket by at most 1 % of that
    #: value's distance from the centre of the column's range.
    values: npt.NDArray[np.float64]
    #: Rows in each bucket.
    counts: npt.NDArray[np.int64]

    def __repr__(self) -> str:
        return f"{self.name}: {self.rows} rows, mean {self.mean:.6g}, std {self.std:.6g}"

    def quantile(self, share: float) -> float:
        """Returns a quantile. The error is at most 1 % of its distance from the centre of the column's range."""
        if not 0 <= share <= 1:
            raise ValueError(f"a quantile must be between 0 and 1, not {share}; the median is 0.5")
        below = np.cumsum(self.counts)
        place = int(np.searchsorted(below, share * max(self.rows - 1, 0), side="right"))
        return float(self.values[min(place, len(self.values) - 1)])


class Counts(Mapping[Any, "dict[Any, int]"]):
    """Row counts by category: `counts["country"]`, `counts["country", "fraud"]`."""

    def __init__(self, found: Mapping[str, Any]) -> None:
        self._found: dict[Any, dict[Any, int]] = {
            one["name"]: {level: rows for level, rows in one["counts"] if rows}
            for one in found["categories"]
        }
        for group in found["groups"]:
            names = tuple(group["columns"])
            counts = {tuple(values): rows for values, rows in group["counts"]}
            self._found[names] = counts

    def __getitem__(self, names: Any) -> dict[Any, int]:
        try:
            return self._found[names]
        except KeyError:
            asked = "the job counts no rows by {!r}; it counts them by {}"
            known = ", ".join(map(repr, self._found))
            raise KeyError(asked.format(names, known)) from None

    def __repr__(self) -> str:
        return _summary("Counts", (f"{names}: {counts}" for names, counts in self._found.items()))

    def __iter__(self) -> Any:
        return iter(self._found)

    def __len__(self) -> int:
        return len(self._found)


@dataclass(frozen=True)
class Statistics:
    """Statistics over the tables of all parties, computed from one sum."""

    #: Rows of all parties.
    rows: int
    #: Columns of numbers, by name.
    numbers: dict[str, Number]
    #: Correlations of the columns of numbers; nan where one has missing values or does not vary.
    corr: npt.NDArray[np.float64]
    #: Rows by the values of categories.
    counts: Counts

    def __repr__(self) -> str:
        counts = (f"{names}: {counts}" for names, counts in self.counts.items())
        return _summary(
            f"Statistics of {self.rows} rows", [*map(repr, self.numbers.values()), *counts]
        )

    @classmethod
    def of(cls, found: Mapping[str, Any]) -> Statistics:
        """Builds the statistics from the key `statistics` of a job's result."""
        numbers = {}
        for one in found["numbers"]:
            values = np.array([value for value, _ in one["histogram"]], dtype=np.float64)
            counts = np.array([rows for _, rows in one["histogram"]], dtype=np.int64)
            figures = (one["name"], one["rows"], one["mean"], one["std"])
            numbers[one["name"]] = Number(*figures, values, counts)
        corr = np.array(found["correlations"], dtype=np.float64)
        return cls(found["rows"], numbers, corr, Counts(found))

    @property
    def mean(self) -> dict[str, float]:
        """Means by column."""
        return {name: one.mean for name, one in self.numbers.items()}

    @property
    def std(self) -> dict[str, float]:
        """Standard deviations by column."""
        return {name: one.std for name, one in self.numbers.items()}

    def quantile(self, shares: float | Sequence[float]) -> dict[str, Any]:
        """Returns quantiles by column: a number, or an array if you pass several fractions."""
        if isinstance(shares, int | float):
            return {name: one.quantile(shares) for name, one in self.numbers.items()}
        return {
            name: np.array([one.quantile(share) for share in shares])
            for name, one in self.numbers.items()
        }

    def histogram(self, column: str) -> tuple[npt.NDArray[np.int64], npt.NDArray[np.float64]]:
        """Returns the row count and the value of each bucket of a column. Buckets are 2 % wide."""
        return self.numbers[column].counts, self.numbers[column].values


@dataclass(frozen=True)
class Evaluation:
    """The quality of a model on the rows of all parties."""

    #: The job's result, as `quorate drift` reads it.
    document: dict[str, Any]

    def __repr__(self) -> str:
        doubts = (f"note: {doubt}" for doubt in self.doubts)
        by = (f"{column} {value}: {_figures(one)}" for (column, value), one in self.by.items())
        return _summary(f"Evaluation of {_figures(self.all)}", [*doubts, *by])

    @property
    def all(self) -> dict[str, Any]:
        """Metrics over all rows, such as `rows`, `auc`, `average_precision`, `recall` and `log_loss`.

        With noise, `average_precision_range` has the 95 % range, and `average_precision` is absent if that is wide.
        """
        found: dict[str, Any] = self._found["all"]
        return found

    @property
    def by(self) -> dict[tuple[str, str], dict[str, Any]]:
        """Metrics over the rows that have one value in a column: `by["month", "2026-06"]`."""
        return {(one["column"], one["value"]): one for one in self._found["by"]}

    @property
    def groups(self) -> dict[tuple[str, str], dict[str, Any]]:
        """The model's decisions for each group of people, and their difference from the largest group."""
        return {(one["column"], one["value"]): one for one in self._found["groups"]}

    @property
    def changes(self) -> list[dict[str, Any]]:
        """The differences between each value of a `by` column and its first value."""
        found: list[dict[str, Any]] = self._found["changes"]
        return found

    @property
    def doubts(self) -> list[str]:
        """Caveats about these metrics, and the columns that have missing, clipped or unknown values."""
        found: list[str] = self._found.get("doubts", [])
        return found

    def changes_since(self, before: Evaluation | Model) -> list[dict[str, Any]]:
        """Returns the differences from an earlier evaluation, or from a model's validation results.

        If there are too few rows to detect a difference, the method issues a Python warning.
        """
        both = (json.dumps(before.document), json.dumps(self.document))
        found: list[dict[str, Any]] = json.loads(_core.drift(*both))
        return found

    @property
    def _found(self) -> dict[str, Any]:
        found: dict[str, Any] = self.document["evaluation"]
        return found


@dataclass(frozen=True)
class Model:
    """A trained model, in the format that `quorate predict` and `quorate card` read."""

    #: The file's content. It is parsed for the first scores, so create a new `Model` instead of changing it.
    document: dict[str, Any]
    #: For sealed trees, the number of this party's own rows in each leaf, by which reasons weigh the leaves. No job
    #: receives them, but a pickle contains them. `Model(model.document)` is the model without them, and
    #: without reasons.
    covers: dict[str, Any] | None = field(default=None, compare=False)
    #: The limit that `tolerate` has set.
    max_unusable_share: float | None = field(default=None, compare=False)

    def __repr__(self) -> str:
        kind = next(iter(self.document.get("workload", {})), "?")
        title = f"Model {self.document.get('title', '')!r} [{kind}]"
        if "adapted" in self.document:
            return _summary(title, map(_figures, self.document.get("held_out", [])))
        title += f" of {self.document.get('members')} parties"
        last = (
            f"held out after round {one['round']}: {_figures(one)}"
            for one in self.document.get("held_out", [])[-1:]
        )
        return _summary(title, [f"job {self.document.get('job')}", *last])

    def __getstate__(self) -> dict[str, Any]:
        return {own.name: getattr(self, own.name) for own in fields(self)}

    @cached_property
    def _scorer(self) -> _core.Scorer:
        return _core.Scorer(json.dumps(self.document), self._dump_covers(), self.max_unusable_share)

    def tolerate(self, share: float) -> Model:
        """Returns this model with another limit for the unusable values of a column, as `--max-unusable-share` sets it.

        By default, scoring 100 or more rows raises `Error` if over half of a column is out of range, of the
        wrong sign or size, or newly empty.
        """
        return replace(self, max_unusable_share=share)

    @property
    def classes(self) -> list[str]:
        """The classes, in the order of the columns of `scores`. The list is empty for a regression."""
        (settings,) = self.document["workload"].values()
        # Some workloads wrap the settings of another one.
        nested = [settings]
        while nested:
            settings = nested.pop(0)
            if "schema" in settings:
                return list(settings["schema"]["classes"])
            nested += [inner for inner in settings.values() if isinstance(inner, dict)]
        return []

    @property
    def absent_parties(self) -> list[str]:
        """The parties that took part in the job, but whose rows the last sum lacks."""
        return list(self.document.get("absent_parties", []))

    def save(self, path: str | PathLike[str]) -> None:
        """Writes the file atomically. The `covers` of `model.json` go to `model.covers.json`.

        If the file holds a model and this document is another result, such as an evaluation, the method keeps the
        model. It writes to another file in the same folder, and names that file in a warning.

        A model from `Job.fit` remembers its frame. If the model in the file is clearly better on these rows, the method
        also writes to another file, and raises `WorseModel`. Copies and pickles have no rows, and skip this check.
        """
        path = Path(path).expanduser()
        rows, party, schema = _training_rows.get(id(self), (None, "", None))
        with _schema_file(schema) as own:
            text = json.dumps(self.document)
            place = _core.save(text, path, self._dump_covers(), rows, party, own)
        if place != path:
            warnings.warn(f"{path} keeps its model; this result is in {place}", stacklevel=2)

    @classmethod
    def read(cls, path: str | PathLike[str]) -> Model:
        """Reads the file, and its `covers` if they are beside it."""
        path = Path(path).expanduser()
        text = path.read_text(encoding="utf-8")
        document = json.loads(text)
        _check_class(document, "Model", path)
        return cls(document, json.loads(_core.read_covers(text, path) or "null"))

    def _remember_rows(self, rows: _core.Frame, party: str, schema: Schema | None) -> None:
        _training_rows[id(self)] = (rows, party, schema)
        weakref.finalize(self, _training_rows.pop, id(self))

    def _dump_covers(self) -> str | None:
        return None if self.covers is None else json.dumps(self.covers)

    def card(self, path: str | PathLike[str] | None = None) -> str:
        """Returns the model card in Markdown, as `quorate card` prints it. With `path`, also writes it to that file."""
        with tempfile.TemporaryDirectory(prefix="quorate-") as folder:
            model = Path(folder) / "model.json"
            _core.write_file(model, json.dumps(self.document).encode())
            card = binary.run("card", str(model))
        if path is not None:
            _core.write_file(Path(path).expanduser(), card.encode())
        return card

    def export(self, format: str, path: str | PathLike[str]) -> list[dict[str, str]]:
        """Exports the model as `xgboost`, `onnx`, `pmml` or `sql`.

        Returns the inputs of the exported model: each has a `name`, what it `holds`, and how to write a `missing`
        value. A file for XGBoost contains the `covers`, with a warning.
        """
        content, inputs = _core.export(json.dumps(self.document), format, self._dump_covers())
        if self.covers is not None and format.lower() == "xgboost":
            warnings.warn(
                f"the covers in {path} count your own rows in each node; to share the file, export "
                "`Model(model.document)`",
                stacklevel=2,
            )
        if "adapted" in self.document:
            warnings.warn(f"{path} describes your own rows, so it is not for sharing", stacklevel=2)
        _core.write_file(Path(path).expanduser(), content)
        found: list[dict[str, str]] = json.loads(inputs)
        return found

    def to_sklearn(self, *, text_labels: bool | None = None) -> Any:
        """Returns the model as a fitted scikit-learn pipeline that accepts a frame with the job's columns.

        If all columns are numeric, it also accepts an array, with the columns in the order of `feature_names_in_`.
        The pipeline reads rows as `scores` does, so a process that loads it from a file needs this package.

        `classes_` is sorted, so the positive class can be the first. The classes have the type of the labels that you
        trained on. In a model from a file, `1` and `true` are a number and a boolean, unless you pass
        `text_labels=True`.
        """
        from .sklearn import _find_training, from_model

        rows = _training_rows.get(id(self), (None,))[0]
        target = _find_training(self.document).get("schema", {}).get("target")
        own = rows.spell_classes(target, self.classes) if rows and target else None
        return from_model(self.document, text_labels=text_labels, spellings=own)

    def to_xgboost(self) -> Any:
        """Returns boosted trees as an `xgboost.Booster`.

        Its input is `xgboost.DMatrix(model.features(frame), feature_names=booster.feature_names)`. If the booster
        contains the `covers`, its attribute `quorate_covers` says so.
        """
        import xgboost

        self._workload()
        content, _ = _core.export(json.dumps(self.document), "xgboost", self._dump_covers())
        booster = xgboost.Booster()
        booster.load_model(bytearray(content))
        return booster

    def scores(
        self, data: Any, *, schema: Schema | str | PathLike[str] | None = None
    ) -> npt.NDArray[np.float64]:
        """Returns a score per class, or the predicted number, for each row of a table, as `quorate predict` does.

        `schema` is this party's own `Schema`, or its file. Values that do not fit the model cause a Python warning,
        and an error if they are most of a column; see `tolerate`.
        """
        with _schema_file(schema) as own:
            scores = self._scorer.scores(to_frame(data), own)
        return np.frombuffer(scores, dtype=np.float64).reshape(-1, len(self.classes) or 1)

    def predict_proba(
        self, data: Any, *, schema: Schema | str | PathLike[str] | None = None
    ) -> npt.NDArray[np.float64]:
        """Returns `scores` if they are probabilities. The columns follow `classes`, with the positive one last."""
        if not self.classes or '"svm":' in json.dumps(self.document["workload"]):
            raise ValueError("this model gives no probabilities; use predict or scores")
        return self.scores(data, schema=schema)

    def predict(
        self, data: Any, *, schema: Schema | str | PathLike[str] | None = None
    ) -> npt.NDArray[Any]:
        """Returns each row's likeliest class, or its predicted number. For a rare class, use `alerts`.

        Classes such as `1` and `true` are numbers and booleans, and all others are texts.
        """
        scores = self.scores(data, schema=schema)
        return _parse_labels(self.classes)[scores.argmax(axis=1)] if self.classes else scores[:, 0]

    def adapt(
        self,
        data: Any,
        validation: Any = None,
        *,
        schema: Schema | str | PathLike[str] | None = None,
        categorical: Sequence[str] = (),
        ignore: Sequence[str] = (),
        keep: Sequence[str] = (),
        own_trees: bool = False,
    ) -> Model:
        """Combines these joint trees with your own rows and columns, as `quorate model adapt` does.

        The method prints the figures of all candidates to stderr, and returns the adapted model. Nothing leaves this
        process. The result describes your rows, so do not share it.

        Args:
            data: Your labelled rows, with all your columns.
            validation: Labelled rows that this model has not seen. The default is the newest part of `data`.
            schema: Your `Schema`, or its file, which maps the tables to this model's columns.
            categorical: Own columns that hold codes.
            ignore: Own columns to omit, such as those that are filled in only after a case is known.
            keep: Own columns to keep although they seem to identify people or accounts.
            own_trees: Whether to return your own trees instead. They miss the cases that only other banks have seen.
        """
        later = None if validation is None else to_frame(validation)
        with _schema_file(schema) as own:
            columns = [
                [names] if isinstance(names, str) else names
                for names in (categorical, ignore, keep)
            ]
            model, report = self._scorer.adapt(to_frame(data), later, own, columns, own_trees)
        print(report, file=sys.stderr)
        return Model(json.loads(model))

    def alerts(
        self,
        data: Any,
        *,
        precision: float | None = None,
        number: int | None = None,
        share: float | None = None,
        amount: str | None = None,
        schema: Schema | str | PathLike[str] | None = None,
    ) -> npt.NDArray[np.int64]:
        """Returns the positions of the alerts in a frame, highest score first, as `quorate predict` selects them.

        With `precision`, alerts are the rows above the score that reached this precision on the validation rows.
        `number` selects that many rows, and `share` that fraction of the rows. A sealed job counts its validation rows
        with noise, so its precision is approximate. With `amount`, the name of a column, alerts are ranked by expected
        loss, which is the score times the amount.
        """
        if (precision, number, share).count(None) != 2:
            raise ValueError("choose alerts by one of precision, number and share")
        if share is not None and not 0 <= share <= 1:
            raise ValueError(f"share is {share}, but must be a fraction such as 0.01")
        if amount is not None and len(self.classes) != 2:
            raise ValueError("amount needs a target with two classes")
        with _schema_file(schema) as own:
            rows = self._scorer.alerts(to_frame(data), own, (precision, number, share), amount)
        return np.array(rows, dtype=np.int64)

    def reasons(
        self, data: Any, count: int = 3, *, schema: Schema | str | PathLike[str] | None = None
    ) -> list[str]:
        """Returns the `count` columns that changed each row's score most, as `quorate predict` writes them."""
        with _schema_file(schema) as own:
            return self._scorer.explain(to_frame(data), own, count)[2]

    def contributions(
        self, data: Any, *, schema: Schema | str | PathLike[str] | None = None
    ) -> dict[str, npt.NDArray[np.float64]]:
        """Returns each feature's contribution to the log-odds of each row, as columns for a frame.

        `(start)` is the base value of all rows. For boosted trees these are the Shapley values of XGBoost's
        `pred_contribs`.
        """
        with _schema_file(schema) as own:
            features, found, _ = self._scorer.explain(to_frame(data), own, 0)
        names = [*features, "(start)"]
        values = np.frombuffer(found, dtype=np.float64).reshape(-1, len(names)).copy()
        return dict(zip(names, values.T, strict=True))

    def suspicious(self, data: Any) -> list[dict[str, Any]]:
        """Returns the rows of a frame that may have been poisoned, as `quorate party check-rows` does.

        Each group has an entry with its class (`class`), the class that the rows resemble, the columns that reveal
        them, and their positions (`rows`). If the check is inconclusive, a warning says what it cannot judge.
        """
        check = self._check_rows(data, None)
        if check["report"]["verdict"] == "inconclusive":
            warnings.warn("\n".join(check["sentences"]), stacklevel=2)
        found: list[dict[str, Any]] = check["report"]["suspicious"]
        return found

    def check_rows(self, data: Any, *, repair: str | None = None) -> dict[str, Any]:
        """Returns the report of `quorate party check-rows --json`: the `verdict`, `suspicious` rows and `limits`.

        If `repair` is `relabel` or `drop`, the key `repair` lists the changes that `Model.repair` makes.
        """
        report: dict[str, Any] = self._check_rows(data, repair)["report"]
        return report

    def repair(self, data: Any, method: str = "relabel") -> Any:
        """Returns a copy of a frame in which the suspicious rows are relabelled or dropped.

        `relabel` gives each row the class that it resembles, and drops the row if that class is unclear. `drop` drops
        all of them. A pandas frame stays a pandas frame, and any other table becomes a dictionary of columns.
        """
        if isinstance(data, str | PathLike):
            raise TypeError("repair takes a frame; for a file, run `quorate party check-rows`")
        check = self._check_rows(data, method)
        report, target = check["report"], check["target"]
        if report["verdict"] == "inconclusive":
            warnings.warn("\n".join(check["sentences"]), stacklevel=2)
        kept = np.delete(np.arange(report["rows"]), np.array(report["repair"]["dropped"], int))
        # A relabelled row copies the class of another row, so the column keeps its type and spelling.
        sources = np.arange(report["rows"])
        for change in report["repair"]["relabelled"]:
            sources[change["row"]] = change["example"]
        if hasattr(data, "iloc"):
            name = next(name for name in data.columns if str(name).strip() == target)
            repaired = data.iloc[kept].copy()
            repaired[name] = data[name].iloc[sources[kept]].array
            return repaired
        names = getattr(data, "column_names", None) or getattr(data, "columns", data)
        return {
            name: np.asarray(data[name])[sources[kept] if str(name).strip() == target else kept]
            for name in names
        }

    def _check_rows(self, data: Any, repair: str | None) -> Any:
        return json.loads(_core.check_rows(json.dumps(self.document), to_frame(data), repair))

    def exposed_rows(
        self,
        data: Any,
        *,
        name: str | None = None,
        member: str | None = None,
        false_positive_rate: float = 0.01,
    ) -> dict[str, Any]:
        """Returns your training rows that this model gives away (`exposed`), as `quorate party exposed-rows` does.

        Args:
            data: The frame that your party supplied to the training. Nothing leaves this process.
            name: Your party's name in the training. It determines the validation rows of a model with weights.
            member: Column and value that mark the training rows, such as `trained=yes`, without validation rows.
            false_positive_rate: Share of the rows outside the training that the attack may flag.
        """
        model, frame = json.dumps(self.document), to_frame(data)
        found: dict[str, Any] = json.loads(
            _core.exposed_rows(model, frame, name, member, false_positive_rate)
        )
        return found

    def evaluate(self, job: Job, data: Any) -> Evaluation:
        """Takes part in an evaluation of this model, as `job.evaluate` does."""
        return job.evaluate(data)

    def features(self, data: Any) -> npt.NDArray[np.float32]:
        """Returns a frame's rows as input to the booster: numbers, and 1 or 0 for each level of a category."""
        columns = len(self._trees()["learner"]["feature_names"])
        found = self._scorer.features(to_frame(data))
        return np.frombuffer(found, dtype=np.float32).reshape(-1, columns)

    def _workload(self) -> dict[str, Any]:
        found: dict[str, Any] | None = self.document["workload"].get("boost")
        if found is None:
            raise ValueError("this model has no boosted trees")
        return found

    def _trees(self) -> dict[str, Any]:
        self._workload()
        trees: dict[str, Any] = self.document["xgboost"]
        return trees


@dataclass(frozen=True)
class Tuned:
    """The best settings of a training."""

    #: The settings.
    best: dict[str, float]
    #: Expected log loss with these settings.
    loss: float
    #: The settings that were tried, each with its mean log loss over all rows, and a bound on that of the bank that it
    #: suits least. The bound is `math.inf` if it is unknown, because that bank's loss exceeds the measured range.
    tried: list[tuple[dict[str, float], float, float]]
    #: The job with the best settings, ready to be created. It is sealed for trees and otherwise exact, because the
    #: settings do not suit noise. Its result can reveal rows, so each owner must consent.
    job: dict[str, Any]

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Tuned:
        """Builds the settings from a job's result."""
        found = document["tuning"]
        tried = [
            (one["setting"], one["loss"], float("inf") if one["worst"] is None else one["worst"])
            for one in found["tried"]
        ]
        return cls(found["best"], found["expected"], tried, document["next_job"])


@dataclass(frozen=True)
class Scores:
    """Scores of rows, indexed by their position in the input table."""

    #: Rows, from 0.
    rows: npt.NDArray[np.int64]
    #: A value for each row, or one for each class.
    values: npt.NDArray[np.float64]
    #: Ids of the rows, where they have some.
    ids: list[str]


@dataclass(frozen=True)
class PaymentScores(Scores):
    """The result for every payment that does not train.

    `values` is 1 for an alert and 0 for none. An exact job, and a model on one machine, give scores instead. It is NaN
    if a payment has only a note.
    """

    #: The scores of the network's own model.
    alone: npt.NDArray[np.float64]
    #: Why a payment has no score, or `""`.
    notes: list[str]
    #: The positions of the alerts in these arrays, the highest `alone` first. An exact job has none.
    alerts: npt.NDArray[np.int64]

    @staticmethod
    def _rank(alone: npt.NDArray[np.float64], is_alert: Any) -> npt.NDArray[np.int64]:
        positions = np.flatnonzero(is_alert)
        return positions[np.argsort(-alone[positions], kind="stable")].astype(np.int64)

    @classmethod
    def _of_lines(cls, lines: list[dict[str, Any]]) -> PaymentScores:
        lines = [line for line in lines if line["row"] is not None]
        answers = [line["score"] if line["alert"] is None else line["alert"] for line in lines]
        alone = np.array([line["alone"] for line in lines], dtype=np.float64)
        return cls(
            np.array([line["row"] for line in lines], dtype=np.int64),
            np.array(answers, dtype=np.float64),
            [line["id"] for line in lines],
            alone,
            [line["note"] for line in lines],
            cls._rank(alone, [bool(line["alert"]) for line in lines]),
        )


@dataclass(frozen=True)
class Part:
    """One party's part of a vertically trained model."""

    #: Its features and their weights, as `quorate party --model` writes them.
    document: dict[str, Any]
    #: Scores of the rows without a label; only at the party that has the labels.
    scores: Scores
    #: Shapley values of boosted trees: `rows` from 0, `features`, and for each row `values` that
    #: end with the base value.
    reasons: dict[str, Any] | None = None
    #: If a linear model ends in a last model: the plain scores of the same rows.
    linear: Scores | None = None
    #: If it does: the rows without a label that a partner lacks, as the label holder's own trees score them.
    alone: Scores | None = None
    #: The other parties' summed score of each row in `scores`: the feature `(others)` of the last model.
    others: Scores | None = None

    def to_xgboost(self, *, last_model: bool = False) -> Any:
        """Returns this party's boosted trees as an `xgboost.Booster`, or the label holder's last model."""
        import xgboost

        trees = self.document.get("last_model" if last_model else "xgboost")
        if trees is None:
            raise ValueError(
                "this part has no such trees; train with model = {'boost': {}}, or for a linear model's "
                "last model with vertical_edition = 2 or later, and two classes"
            )
        booster = xgboost.Booster()
        booster.load_model(bytearray(json.dumps(trees, ensure_ascii=False).encode()))
        return booster

    @property
    def coef(self) -> dict[str, list[float]]:
        """Weights by feature, one for each output."""
        return {one["name"]: one["weights"] for one in self.document["features"]}
