"""Job specifications: the tables of a job file as dataclasses.

Pass general keys that have no argument in `settings`. `docs/job-reference.md` lists all keys.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, make_dataclass, replace
from typing import Any

from . import _core
from .results import Model
from .schema import Schema

Table = Mapping[str, Any]
#: The range of the default `clip` of a mean.
NARROW_CLIP, WIDE_CLIP = 64.0, 4096.0
#: Bits of a sum for whole numbers: 64, without 24 for the fraction, the sign, and one to spare.
WHOLE_BITS = 38
#: General keys of a job that change how many bits there are.
CODING_KEYS = frozenset(("scheme", "modulus_bits", "frac_bits", "max_parties"))
#: The table, Python names and keys of every workload.
WORKLOADS: list[dict[str, Any]] = json.loads(_core.workloads())


def _without_none(**keys: Any) -> dict[str, Any]:
    return {key: value for key, value in keys.items() if value is not None}


def _spend(spec: JobSpec, epsilon: float | None, data_set: str) -> dict[str, Any]:
    """Returns the key `privacy` of a job that spends `epsilon`, or else the default."""
    if epsilon is not None and spec.privacy is not None:
        raise ValueError("epsilon and privacy are both set; remove one of them")
    if spec.privacy is not None or (epsilon is None and not spec._has_noise()):
        return {}
    return {"privacy": _without_none(epsilon=epsilon, data_set=data_set)}


@dataclass(frozen=True, kw_only=True)
class JobSpec:
    """The settings that every job has.

    Args:
        parties: Maximum number of parties in a round.
        title: Title that people see.
        quorum: Number of parties that must submit. The default is all parties, all banks of a payments job, or 2
            in a vertical job.
        privacy: Differential privacy, as in the table `[privacy]` of a job file. By default, a job over tables is
            private with epsilon 4, and a job over vectors has no noise.
        exact: Whether a job over tables has no noise, so that its results can show single rows. Each owner must
            consent.
        shared_noise: Whether each party adds only a share of the noise, so that epsilon holds only if few members
            collude. Each owner must consent.
        settings: Other general keys of a job file, such as `colluders`. They override the arguments.
        round_timeout_seconds: Time that parties have to compute and submit in a round.
        straggler_grace_seconds: Time to wait for more parties after enough have submitted.
        pad_cipher: Cipher that generates the pads, `aes-256-ctr` or `chacha20`.
        modulus_bits: Size of a word of the sum, 32 or 64.
    """

    parties: int
    title: str = ""
    quorum: int | None = None
    privacy: Table | None = None
    exact: bool = False
    shared_noise: bool = False
    settings: Table = field(default_factory=dict)
    round_timeout_seconds: float | None = None
    straggler_grace_seconds: float | None = None
    pad_cipher: str | None = None
    modulus_bits: int | None = None

    def table(self) -> dict[str, Any]:
        """Returns the workload table under its key, and the general keys that the workload sets."""
        raise NotImplementedError

    def to_dict(self) -> dict[str, Any]:
        """Returns the job as a dictionary."""
        table = self.table()
        quorum = _core.default_quorum(next(iter(table), ""), self.parties)
        spec = {
            "title": self.title or type(self).__name__.lower(),
            "max_parties": self.parties,
            "quorum": quorum if self.quorum is None else self.quorum,
            **table,
        }
        if self.privacy is not None:
            spec["privacy"] = dict(self.privacy)
        if getattr(self, "match_names", False):
            spec["match_names"] = True
        if expected := self._find_expected():
            spec["expected"] = expected
        return spec | self._general_keys()

    def _find_expected(self) -> dict[str, Any]:
        """Returns the key `expected` of a training, which its model stores."""
        return {}

    def _has_noise(self) -> bool:
        """Returns whether a job over tables keeps its epsilon."""
        keys = JobSpec._general_keys(self)
        return not (keys.get("exact") or keys.get("sealed"))

    def _general_keys(self) -> dict[str, Any]:
        keys = _without_none(
            sealed=getattr(self, "sealed", None) or None,
            exact=self.exact or None,
            shared_noise=self.shared_noise or None,
            round_timeout_seconds=self.round_timeout_seconds,
            straggler_grace_seconds=self.straggler_grace_seconds,
            pad_cipher=self.pad_cipher,
            modulus_bits=self.modulus_bits,
        )
        return keys | dict(self.settings)


@dataclass(frozen=True, kw_only=True)
class Sum(JobSpec):
    """Sums of integer vectors. All members see the total, which has noise only with `privacy`.

    Args:
        dim: Number of values in a vector.
        max_abs: Maximum absolute value of one party's value.
        rounds: Number of sums.
        match_names: Whether parties match arrays and columns by name.
    """

    dim: int
    max_abs: int
    rounds: int = 1
    match_names: bool = True

    def table(self) -> dict[str, Any]:
        """Returns the table `[sum]`."""
        return {"sum": {"dim": self.dim, "rounds": self.rounds, "max_abs": self.max_abs}}


@dataclass(frozen=True, kw_only=True)
class Average(JobSpec):
    """Weighted means of all parties' real vectors, such as the weights of a model.

    All members see each mean, which has noise only with `privacy`.

    Args:
        dim: Maximum number of values in a vector, such as the number of model parameters. Vectors can be shorter.
        rounds: Maximum number of means.
        clip: Maximum absolute value. Without noise, a larger value ends the job. With `privacy`, the party shortens
            a long vector to the norm `privacy.clip` instead. The default is 4096, or less if the parties and rows leave
            no room for it. It is 64 with `privacy`, or with settings that change the encoding.
        max_rows: Maximum number of rows behind one party's vector. With 1, all parties have the same weight.
        round_timeout_seconds: Time that a round waits for a party that is away.
        match_names: Whether parties match arrays and columns by name.
    """

    dim: int
    rounds: int = 1
    clip: float = math.nan
    max_rows: int = 1 << 20
    round_timeout_seconds: float = 86_400.0
    match_names: bool = True

    def __post_init__(self) -> None:
        if math.isnan(self.clip):
            object.__setattr__(self, "clip", self._widest_clip())

    def _widest_clip(self) -> float:
        if self.privacy is not None or not CODING_KEYS.isdisjoint(self._general_keys()):
            return NARROW_CLIP
        room = WHOLE_BITS - (self.parties * self.max_rows).bit_length()
        return min(max(2.0**room, NARROW_CLIP), WIDE_CLIP)

    def table(self) -> dict[str, Any]:
        """Returns the table `[average]` and the encoding of its numbers."""
        table = {"dim": self.dim, "rounds": self.rounds, "max_rows": self.max_rows}
        return {"average": table, "clip": self.clip}


@dataclass(frozen=True)
class Stats(JobSpec):
    """Row counts, means, standard deviations, correlations and quantiles of tables, from one sum.

    It needs `exact=True`, and a combination with few rows reveals those rows.

    Args:
        schema: Columns that every party must have.
        by: Groups of categories. The job counts the rows of each combination of values in a group.
        max_rows: Maximum number of rows of one party, at least 1,000. By default, all parties together have 2^25.
    """

    schema: Schema
    by: Sequence[Sequence[str]] = ()
    max_rows: int | None = None

    def table(self) -> dict[str, Any]:
        """Returns the table `[stats]`."""
        spec = json.loads(_core.training(json.dumps(self.schema.for_job()), "stats", self.parties))
        table = spec["stats"] | {"by": [list(names) for names in self.by]}
        if self.max_rows is not None:
            table["max_rows"] = self.max_rows
        return {"stats": table}


@dataclass(frozen=True)
class Train(JobSpec):
    """Training of a built-in model on tables that have the same columns at all parties.

    Args:
        schema: Columns that every party must have.
        model: `logistic`, `svm` or `mlp`.
        rounds: Number of training rounds. The default depends on the model.
        validation_fraction: Fraction of its rows that every party excludes from training to measure the model. Only
            an exact job has it. To measure a private model, use `Evaluate`.
        fair: Groups of people that the model treats alike, such as `{"column": "sex", "by": "weights"}`.
        epsilon: Privacy budget that the job spends. The default is 4.
        data_set: Name under which the authorities track that budget.
    """

    schema: Schema
    model: str = "logistic"
    rounds: int | None = None
    validation_fraction: float | None = None
    fair: Table | None = None
    epsilon: float | None = field(default=None, kw_only=True)
    data_set: str = field(default="default", kw_only=True)

    def _general_keys(self) -> dict[str, Any]:
        return _spend(self, self.epsilon, self.data_set) | super()._general_keys()

    def _find_expected(self) -> dict[str, Any]:
        return dict(self.schema._job_ranges()["expected"])

    def table(self) -> dict[str, Any]:
        """Returns the table `[train]`, with the library's defaults."""
        if self.model == "boost":
            raise ValueError("Train does not grow boosted trees; use Boost(schema, parties=...)")
        schema = json.dumps(self.schema.for_job())
        spec = json.loads(_core.training(schema, self.model, self.parties, self._has_noise()))
        if "train" not in spec:
            raise ValueError(f"Train has no model {self.model!r}; choose logistic, svm or mlp")
        table = dict(spec["train"])
        if self.fair and not self._has_noise():
            # Other settings suit it, which the service knows.
            table = {key: table[key] for key in ("schema", "model", "max_rows")}
        if self.rounds is not None:
            table["rounds"] = self.rounds
        general = {
            "validation_fraction": self.validation_fraction,
            "fair": self.fair and dict(self.fair),
        }
        return {"train": table} | {key: value for key, value in general.items() if value}


@dataclass(frozen=True)
class Boost(JobSpec):
    """Boosted trees, trained on the rows of all parties. They are private, unless you name a weaker protection.

    Omitted settings get the defaults of that protection. If it lacks a setting, the job's creation fails and names the
    protection that has it.

    Args:
        schema: Columns that every party must have.
        trees: Number of trees. With more than two classes, each class gets this many.
        depth: Number of levels of splits.
        number: Name, minimum and maximum of a numeric column to predict, for a schema that lacks it. A schema whose
            target is a number needs none.
        validation_fraction: Fraction of its rows that every party excludes from training to measure the model.
        options: Other keys of the table `[boost]`, such as `learning_rate`, `l2` and `splits`.
        subsample: Fraction of the rows that each tree uses.
        colsample: Fraction of the columns that each tree may split.
        sealed: Whether the trees are sealed instead of private. A member who invents rows can then rebuild frauds.
            Each owner must consent.
        patience: Number of trees without a lower validation loss after which the training stops.
        validation_date: Column of dates or times. Every party validates on its newest rows instead of random ones.
        monotone: Numeric columns with which the score must not fall (1) or rise (-1), such as `{"amount": 1}`.
        epsilon: Privacy budget that the job spends. The default is 4.
        data_set: Name under which the authorities track that budget.
    """

    schema: Schema
    trees: int | None = None
    depth: int | None = None
    number: tuple[str, float, float] | None = None
    validation_fraction: float | None = None
    options: Table = field(default_factory=dict)
    subsample: float | None = field(default=None, kw_only=True)
    colsample: float | None = field(default=None, kw_only=True)
    sealed: bool = field(default=False, kw_only=True)
    patience: int | None = field(default=None, kw_only=True)
    validation_date: str | None = field(default=None, kw_only=True)
    monotone: Mapping[str, int] | None = field(default=None, kw_only=True)
    epsilon: float | None = field(default=None, kw_only=True)
    data_set: str = field(default="default", kw_only=True)

    def _general_keys(self) -> dict[str, Any]:
        keys = _spend(self, self.epsilon, self.data_set)
        return keys | self._roles() | super()._general_keys()

    def _roles(self) -> dict[str, Any]:
        """Returns the general keys that name columns."""
        monotone = dict(self.monotone) if self.monotone else None
        return _without_none(monotone=monotone, validation_date=self.validation_date)

    def _find_expected(self) -> dict[str, Any]:
        return dict(self.schema._job_ranges()["expected"])

    def table(self) -> dict[str, Any]:
        """Returns the table `[boost]`."""
        if not isinstance(self.schema, Schema):
            raise TypeError(
                "Boost takes a Schema. To add trees to a model, use Continue(model, ...)"
            )
        table = _without_none(trees=self.trees, depth=self.depth, patience=self.patience)
        if self.number is None:
            table["schema"] = self.schema.for_job()
            table |= _without_none(real=self.schema._job_ranges()["real"])
        else:
            name, low, high = self.number
            if not low < high:
                raise ValueError(f"{name} has the range {low} to {high}; pass the lower end first")
            columns = self.schema._job_ranges()["columns"]
            table["schema"] = {"columns": columns, "target": name, "classes": []}
            half = math.ceil(math.log2((high - low) / 2))
            table["real"] = {"offset": (low + high) / 2, "scale_log2": half}
        table |= _without_none(subsample=self.subsample, colsample=self.colsample)
        general = _without_none(validation_fraction=self.validation_fraction or None)
        return {"boost": table | dict(self.options)} | general


@dataclass(frozen=True)
class Continue(JobSpec):
    """A training that continues from a finished model. It adds trees or starts from the model's weights.

    The job keeps the model's protection, so name it unless the model has private trees.

    Args:
        model: The finished model.
        rounds: Number of additional trees or rounds. The default is a fifth of the trees, 16 private
            rules, or as many rounds as before.
        epsilon: Privacy budget that further private trees spend, on the data set of the model. The default is 4.
        sealed: Whether the job continues sealed trees. Each owner must consent.
    """

    model: Model
    rounds: int | None = None
    epsilon: float | None = field(default=None, kw_only=True)
    sealed: bool = field(default=False, kw_only=True)

    def _general_keys(self) -> dict[str, Any]:
        noise = self.model.document.get("noise") or {"data_set": "default"}
        return _spend(self, self.epsilon, noise["data_set"]) | super()._general_keys()

    def _find_expected(self) -> dict[str, Any]:
        return dict(self.model.document.get("expected", {}))

    def table(self) -> dict[str, Any]:
        """Returns the key `next`."""
        return {"next": _core.continuation(json.dumps(self.model.document), self.rounds)}


@dataclass(frozen=True)
class Tune(JobSpec):
    """A search for the best settings of a training. Every party tries the same settings on its own rows.

    It needs `exact=True`, because the losses have no noise and can show single rows.

    Args:
        training: The training to tune, such as `Boost(...)`.
        tries: Number of settings to try.
        options: Other keys of the table `[tune]`, such as `ranges`, `folds` and `pessimistic`.
    """

    training: Train | Boost
    tries: int = 32
    options: Table = field(default_factory=dict)

    def _general_keys(self) -> dict[str, Any]:
        if isinstance(self.training, Boost) and self.training.epsilon is not None:
            raise ValueError("a tuning has no noise, so it cannot keep to epsilon; remove epsilon")
        keys = {}
        if isinstance(self.training, Boost):
            keys = self.training._roles()
        return keys | super()._general_keys()

    def table(self) -> dict[str, Any]:
        """Returns the table `[tune]`."""
        table = replace(self.training, exact=True).table()
        share = table.pop("validation_fraction", None)
        if share is not None and "boost" in table:
            # The job that follows holds rows out, too.
            table["boost"] = table["boost"] | {"held_out_permille": round(1000 * share)}
        return {"tune": table | {"settings": self.tries} | dict(self.options)}


@dataclass(frozen=True)
class Evaluate(JobSpec):
    """An evaluation of a finished model on new rows of all parties, overall and by group.

    Args:
        of: The model, or the schema of tables that hold its scores in a column.
        score: With a schema, the column that holds the probability of the positive class.
        by: Columns to break the result down by: `region`, `channel=web,app` for a column that the model lacks, or
            `date=2026-04..2026-06` for months.
        groups: Columns whose values are groups of people, written as in `by`. The job compares the groups' decisions.
        options: Other keys of the table `[evaluate]`, such as `drift`.
        alert_at: Score from which a row is an alert, for `groups`. Pass a probability, or a target on the validation
            rows such as `precision=0.5`, `1%` or `100`. By default there are as many alerts as positive rows.
        epsilon: Privacy budget that the job spends. The default is 4.
        data_set: Name under which the authorities track that budget.
    """

    of: Model | Schema
    score: str | None = None
    by: Sequence[str] = ()
    groups: Sequence[str] = ()
    options: Table = field(default_factory=dict)
    alert_at: float | str | None = None
    epsilon: float | None = field(default=None, kw_only=True)
    data_set: str = field(default="default", kw_only=True)

    def _general_keys(self) -> dict[str, Any]:
        return _spend(self, self.epsilon, self.data_set) | super()._general_keys()

    def table(self) -> dict[str, Any]:
        """Returns the table `[evaluate]`."""
        what = self.of.document if isinstance(self.of, Model) else self.of.for_job()
        asked = (json.dumps(what), self.score, list(self.by), list(self.groups))
        table = json.loads(_core.evaluation(*asked))["evaluate"]
        if isinstance(self.alert_at, str):
            if not isinstance(self.of, Model):
                raise ValueError(
                    "scores in a column have no validation rows; set alert_at to a probability"
                )
            table["alert_at"] = _core.threshold(json.dumps(what), self.alert_at)[0]
        elif self.alert_at is not None:
            table["alert_at"] = self.alert_at
        # Other schemes and shorter words may lack the room for all rows.
        if not self._has_noise() and not {"scheme", "modulus_bits"} & self._general_keys().keys():
            table["max_rows"] = max(table["max_rows"], (1 << 32) // max(self.parties, 1))
        return {"evaluate": table | dict(self.options)}


@dataclass(frozen=True)
class Compare(JobSpec):
    """A comparison of two finished models on the same new rows of all parties.

    It needs `exact=True`, because its counts have no noise and can show single rows.

    Args:
        old: The model in use.
        new: The model that may replace the old model.
    """

    old: Model
    new: Model

    def table(self) -> dict[str, Any]:
        """Returns the table `[compare]`."""
        models = (json.dumps(model.document) for model in (self.old, self.new))
        table: dict[str, Any] = json.loads(_core.comparison(*models))
        return {"compare": table["compare"]}


@dataclass(frozen=True)
class Audit(JobSpec):
    """A test of whether a model reveals its training rows. Every party attacks it with the table that it trained on.

    It needs `exact=True`, because its counts have no noise and can show single rows.

    Args:
        of: The model.
        early: Models from earlier rounds of the same training, earliest first.
        member: Column and value that mark the training rows, such as `trained=yes`, if there were no validation rows.
    """

    of: Model
    early: Sequence[Model] = ()
    member: str | None = None

    def table(self) -> dict[str, Any]:
        """Returns the audit in packed form, under the key `next`."""
        models = json.dumps([model.document for model in (*self.early, self.of)])
        table: dict[str, Any] = json.loads(_core.audit(models, self.member))
        return {"next": table["next"]}


@dataclass(frozen=True)
class Vertical(JobSpec):
    """A linear model or boosted trees over columns that different parties hold.

    The label holder sees scores, which can be nearly a column. Each owner must consent.

    Args:
        vertical: The `Schema` of each party by its name, or the table `[vertical]` of a job file.
        label_holder: Name of the party that holds the labels, if the schemas or the table leave that open.
        model: With schemas: `logistic` (the default), `svm` or `boost`.
        rounds: With schemas: the number of trees, or of passes over the rows.
        epsilon: With schemas: the epsilon of a label. The default is 4.
    """

    vertical: Table
    label_holder: str | None = field(default=None, kw_only=True)
    model: str | None = field(default=None, kw_only=True)
    rounds: int | None = field(default=None, kw_only=True)
    epsilon: float | None = field(default=None, kw_only=True)

    def table(self) -> dict[str, Any]:
        """Returns the table `[vertical]`."""
        chosen = (self.model, self.rounds, self.epsilon)
        if self.vertical and all(isinstance(one, Schema) for one in self.vertical.values()):
            schemas = json.dumps([(name, dict(one.fields)) for name, one in self.vertical.items()])
            return {
                "vertical": json.loads(_core.vertical_table(schemas, self.label_holder, *chosen)),
                "vertical_edition": 4,
            }
        if any(one is not None for one in chosen):
            raise ValueError("model, rounds and epsilon need schemas; set them in the table")
        return {"vertical": dict(self.vertical) | _without_none(label_holder=self.label_holder)}


@dataclass(frozen=True)
class Payments(JobSpec):
    """A fraud forest of a payment network and its banks.

    The network can learn the flag of an account that it asks about. Each owner must consent.

    Args:
        payments: The table `[payments]` of a job file.
        alert_at: Probability from which a payment is an alert, by default 0.2. A query returns only that bit, unless
            the job is `exact`: its scores show the accounts' severities.
    """

    payments: Table
    alert_at: float | None = None

    def table(self) -> dict[str, Any]:
        """Returns the table `[payments]`, and the scheme that it needs."""
        table = dict(self.payments)
        if self.alert_at is not None:
            table["alert_at"] = self.alert_at
        return {"payments": table, "scheme": "elgamal", "modulus_bits": 32}


def _plain(value: Any) -> Any:
    """Returns an argument in a form that JSON can represent."""
    if isinstance(value, Schema):
        return value.for_job()
    if isinstance(value, list | tuple | range):
        return [_plain(element) for element in value]
    return value.tolist() if hasattr(value, "tolist") else value


def _to_texts(argument: str, values: Any) -> list[str] | None:
    """Returns a list of texts, in which whole numbers such as years become their digits."""
    if values is None:
        return None
    if not isinstance(values, list) or not all(isinstance(value, str | int) for value in values):
        raise TypeError(f"{argument} must be a list of texts or whole numbers")
    return [str(value) for value in values]


def _generate_class(workload: Mapping[str, Any]) -> type[JobSpec]:
    """Returns a job class with one argument for each key of the workload's table."""
    keys = [key for key in workload["keys"] if key["path"].isidentifier()]

    def table(self: JobSpec) -> dict[str, Any]:
        """Returns the workload's table."""
        values = {key["path"]: _plain(getattr(self, key["path"])) for key in keys}
        for key in keys:
            if key["value_type"] == "list of text":
                values[key["path"]] = _to_texts(key["path"], values[key["path"]])
        return {workload["table"]: _without_none(**values)}

    lines = [f"{workload['summary']}.", "", "Args:"]
    for key in keys:
        notes = (f" {note.title()}: {key[note]}." for note in ("default", "limits") if key[note])
        lines.append(f"    {key['path']}: {key['description']}{''.join(notes)}")
    cls = make_dataclass(
        workload["class"],
        [
            (key["path"], Any, field() if key["is_required"] else field(default=None))
            for key in keys
        ],
        bases=(JobSpec,),
        namespace={"table": table, "__doc__": "\n".join(lines)},
        frozen=True,
    )
    cls.__module__ = __name__
    return cls


#: The job classes of the workloads that have no class above, by name.
GENERATED = {
    one["class"]: _generate_class(one) for one in WORKLOADS if one["class"] not in globals()
}
globals().update(GENERATED)
