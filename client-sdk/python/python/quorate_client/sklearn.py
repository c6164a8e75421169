"""scikit-learn estimators that average their parameters over all banks after every pass.

```python
model = make_pipeline(StandardScaler(job, schema), Federated(SGDClassifier(loss="log_loss"), job, classes=[0, 1]))
model.fit(X, y)
joblib.dump(plain(model), "fraud.joblib")        # scikit-learn alone
```

Both steps use the same `Average` job, whose means all members see. With `job=None`, they train on local rows only.
"""

from __future__ import annotations

import copy
import hashlib
import inspect
import json
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Self
from weakref import WeakKeyDictionary

import numpy as np
import numpy.typing as npt
from sklearn.base import (
    BaseEstimator,
    ClassifierMixin,
    MetaEstimatorMixin,
    OneToOneFeatureMixin,
    TransformerMixin,
    clone,
)
from sklearn.compose import ColumnTransformer
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import accuracy_score, r2_score
from sklearn.pipeline import Pipeline
from sklearn.preprocessing import StandardScaler as PlainScaler
from sklearn.utils import get_tags
from sklearn.utils.metaestimators import available_if
from sklearn.utils.multiclass import unique_labels
from sklearn.utils.validation import _num_samples, check_is_fitted, validate_data

from . import _core
from .frames import _column, _parse_labels, to_frame
from .party import Job
from .schema import Schema

Array = npt.NDArray[Any]
#: What an estimator has learnt: linear models, and networks.
LEARNT = ("coef_", "intercept_", "coefs_", "intercepts_")
#: Passes over the rows without a job.
PASSES = 20
#: The share of a column beyond its declared range from which its unit is doubted.
MOST_BEYOND = 0.2

#: The hash of the rows with which this process trained each `Boost` job.
_trained_rows: WeakKeyDictionary[Job, bytes] = WeakKeyDictionary()


def _hash_columns(columns: Mapping[str, Any]) -> bytes:
    """Returns a hash of columns that `_column` has converted."""
    digest = hashlib.sha256()
    for name, values in sorted(columns.items()):
        digest.update(repr(name).encode())
        digest.update(values.tobytes() if isinstance(values, np.ndarray) else repr(values).encode())
    return digest.digest()


def _copy_output_setting(source: Any, target: Any) -> None:
    """Copies the choice of `set_output`, as scikit-learn's own `clone` does."""
    if hasattr(source, "_sklearn_output_config"):
        target._sklearn_output_config = copy.deepcopy(source._sklearn_output_config)


def _has(name: str) -> Any:
    return available_if(lambda self: hasattr(getattr(self, "estimator_", self.estimator), name))


def _unsupported(estimator: Any, why: str) -> TypeError:
    return TypeError(
        f"Federated does not support {type(estimator).__name__}, because {why}; use a linear model or a network, "
        "such as SGDClassifier, SGDRegressor or MLPClassifier"
    )


def _accepts_classes(estimator: Any) -> bool:
    parameters = inspect.signature(estimator.partial_fit).parameters.values()
    return any(one.name == "classes" or one.kind is one.VAR_KEYWORD for one in parameters)


class Federated(MetaEstimatorMixin, BaseEstimator):
    """An estimator with `partial_fit` whose parameters are averaged over all banks after every pass.

    `job` is an `Average` job, and each of its remaining rounds is one pass. `classes` lists all labels that any bank
    has. Every bank must use the same classes, and an estimator with the same settings. The estimator must be a linear
    model or a network that classifies or regresses. The columns of a frame are matched by name.
    With noise or `match_names=False`, nothing detects that banks passed different `classes`.
    """

    def __init__(
        self,
        estimator: Any,
        job: Job | None = None,
        *,
        classes: Sequence[Any] | None = None,
        passes: int | None = None,
    ) -> None:
        self.estimator = estimator
        self.job = job
        self.classes = classes
        self.passes = passes

    def __sklearn_tags__(self) -> Any:
        """Returns the tags of the wrapped estimator."""
        tags, own = super().__sklearn_tags__(), get_tags(self.estimator)
        for name in (
            "estimator_type",
            "classifier_tags",
            "regressor_tags",
            "target_tags",
            "input_tags",
        ):
            setattr(tags, name, getattr(own, name))
        return tags

    def __sklearn_clone__(self) -> Self:
        """Returns an unfitted copy that shares the job."""
        estimator = clone(self.estimator)
        return type(self)(estimator, self.job, classes=self.classes, passes=self.passes)

    def fit(self, X: Any, y: Any) -> Self:
        """Trains on this bank's rows together with the other banks."""
        if not hasattr(self.estimator, "partial_fit"):
            raise _unsupported(self.estimator, "it has no partial_fit")
        if not self._is_regressor() and not _accepts_classes(self.estimator):
            raise _unsupported(self.estimator, "it is neither a classifier nor a regressor")
        X, y = validate_data(self, X, y, accept_sparse="csr", y_numeric=self._is_regressor())
        if self.job is not None and getattr(self.estimator, "average", False):
            raise ValueError(
                "average=True keeps weights of its own beside those that the banks average: leave it out"
            )
        named = {}
        if not self._is_regressor():
            if self.job is not None and self.classes is None:
                raise ValueError(
                    "name all labels that any bank has (classes=): banks may have others"
                )
            known = unique_labels(y) if self.classes is None else np.asarray(self.classes)
            if len(known) < 2:
                raise ValueError(
                    f"the rows have 1 class, {known}: name all that any bank has (classes=)"
                )
            named["classes"] = known
        passes = self.passes
        if passes is None:
            passes = PASSES if self.job is None else self.job.rounds - self.job.next_round
            if passes <= 0:
                raise ValueError(
                    "the job has no rounds left; create a new Average job for each fit, with one round for each "
                    "epoch and one for the scaler"
                )
        self.estimator_ = clone(self.estimator)
        for number in range(passes):
            self.estimator_.partial_fit(X, y, **named)
            if self.job is not None and not self._average(_num_samples(X), number == 0):
                break
        if hasattr(self.estimator_, "classes_"):
            self.classes_ = self.estimator_.classes_
        return self

    def _average(self, rows: int, is_first: bool) -> bool:
        """Replaces the parameters with their mean. Returns false if the job has ended because a mean recurred."""
        assert self.job is not None
        learnt = {
            name: getattr(self.estimator_, name)
            for name in LEARNT
            if hasattr(self.estimator_, name)
        }
        if not learnt:
            raise _unsupported(self.estimator, "it has no coef_ or coefs_ to average")
        # The arrays are updated in place, because some estimators keep a second reference to them.
        arrays = {
            (name, layer): array
            for name, value in learnt.items()
            for layer, array in enumerate([value] if isinstance(value, np.ndarray) else value)
        }
        columns = [str(name) for name in getattr(self, "feature_names_in_", ())]
        order: dict[tuple[str, int], Any] = {}
        if columns and self.job.matches_names:
            by_name = np.argsort(columns)
            columns, order = sorted(columns), {("coef_", 0): (..., by_name), ("coefs_", 0): by_name}
        # The banks compare the names, so that no weight is averaged with the weight of another column or class.
        classes = np.asarray(getattr(self.estimator_, "classes_", ())).tolist()
        # False, 0 and 0.0 are the same label.
        labels = [_text(int(label) if isinstance(label, bool) else label) for label in classes]
        names = (*columns, "classes=" + ",".join(labels)) if labels else tuple(columns)
        own = [array[order.get(key, ...)] for key, array in arrays.items()]
        number = self.job.next_round
        try:
            means = self.job.average({names: own}, weight=rows)[names]
        except _core.JobEnded as ended:
            if ended.code != "DONE" or number == self.job.rounds or is_first:
                raise
            warnings.warn(
                f"the training stopped after round {number} of {self.job.rounds}, because the weights recurred",
                stacklevel=3,
            )
            means = self.job.latest({names: own})[names]
        for (key, array), mean in zip(arrays.items(), means, strict=True):
            array[order.get(key, ...)] = mean
        return self.job.next_round > number

    def _is_regressor(self) -> bool:
        return bool(get_tags(self.estimator).estimator_type == "regressor")

    def _rows(self, X: Any) -> Any:
        check_is_fitted(self)
        return validate_data(self, X, accept_sparse="csr", reset=False)

    def predict(self, X: Any) -> Array:
        """Returns the wrapped estimator's predictions."""
        rows = self._rows(X)
        found: Array = self.estimator_.predict(rows)
        return found

    @_has("predict_proba")
    def predict_proba(self, X: Any) -> Array:
        """Returns the wrapped estimator's probabilities."""
        rows = self._rows(X)
        found: Array = self.estimator_.predict_proba(rows)
        return found

    @_has("decision_function")
    def decision_function(self, X: Any) -> Array:
        """Returns the wrapped estimator's decision values."""
        rows = self._rows(X)
        found: Array = self.estimator_.decision_function(rows)
        return found

    def score(self, X: Any, y: Any, sample_weight: Any = None) -> float:
        """Returns the wrapped estimator's score."""
        weights = {} if sample_weight is None else {"sample_weight": sample_weight}
        return float(self.estimator_.score(self._rows(X), y, **weights))


class StandardScaler(OneToOneFeatureMixin, TransformerMixin, BaseEstimator):
    """A scaler that gives columns mean 0 and standard deviation 1 over the rows of all banks.

    It uses one round of an `Average` job. The schema's ranges bring all columns into one range before they are
    averaged. Pass the schema's numeric columns in the schema's order. With `with_mean=False`, columns are not centred.
    """

    def __init__(
        self, job: Job | None = None, schema: Schema | None = None, *, with_mean: bool = True
    ) -> None:
        self.job = job
        self.schema = schema
        self.with_mean = with_mean

    def __sklearn_clone__(self) -> Self:
        """Returns an unfitted copy that shares the job."""
        scaler = type(self)(self.job, self.schema, with_mean=self.with_mean)
        _copy_output_setting(self, scaler)
        return scaler

    def fit(self, X: Any, y: Any = None) -> Self:
        """Computes means and standard deviations together with the other banks."""
        names = [str(name) for name in X.columns] if hasattr(X, "columns") else None
        X = validate_data(self, X, dtype=np.float64)
        middle, half = self._ranges(X, names)
        inside = (
            np.clip((X - middle) / half, -1.0, 1.0)
            if self.schema is not None
            else (X - middle) / half
        )
        beyond = (np.abs(X - middle) > half).mean(0)
        for place in np.flatnonzero(beyond > MOST_BEYOND):
            warnings.warn(
                f"column {names[place] if names else place}: {beyond[place]:.0%} of the values are beyond the schema's "
                "range. Does this table have another unit than the others?",
                stacklevel=2,
            )
        for place in np.flatnonzero((beyond > 0) & (beyond <= MOST_BEYOND)):
            warnings.warn(
                f"column {names[place] if names else place}: {round(beyond[place] * len(X))} of {len(X)} values are "
                "outside the schema's range and were clipped to compute the mean and the scale; widen the range to "
                "include them",
                stacklevel=2,
            )
        moments = np.array([inside.mean(0), (inside**2).mean(0)])
        if self.job is not None:
            assert self.schema is not None
            columns = tuple(names or self.schema.ranges())
            moments = self.job.average({columns: moments}, weight=len(X))[columns]
        self.mean_ = middle + half * moments[0]
        self.var_ = half**2 * np.maximum(moments[1] - moments[0] ** 2, 0.0)
        # Averages are rounded: what does not vary may seem to, by as much.
        varies = self.var_ > half**2 * 2.0**-22
        if ((X.max(0) > X.min(0)) & ~varies).any():
            which = ", ".join(
                str(place) for place in np.flatnonzero((X.max(0) > X.min(0)) & ~varies)
            )
            warnings.warn(
                f"columns {which} vary by less than 1/2000 of their declared range and are not scaled: declare a "
                "narrower one, or subtract a constant",
                stacklevel=2,
            )
        self.scale_ = np.where(varies, np.sqrt(self.var_), 1.0)
        return self

    def _ranges(self, X: Array, names: list[str] | None) -> tuple[Array, Array]:
        if self.schema is None:
            if self.job is not None:
                raise ValueError("the banks agree on ranges by a schema: give it")
            half = np.abs(X).max(0)
            return np.zeros(X.shape[1]), np.where(half > 0, half, 1.0)
        ranges = self.schema.ranges()
        if names is None:
            names = list(ranges)
        # In another order means would be of different columns.
        if len(names) != X.shape[1] or names != [name for name in ranges if name in names]:
            raise ValueError(
                f"the schema has the numbers {', '.join(ranges)}: give these columns in this order"
            )
        found = np.array([ranges[name] for name in names])
        return found[:, 0], found[:, 1]

    def transform(self, X: Any) -> Array:
        """Returns the scaled columns."""
        check_is_fitted(self)
        rows: Array = validate_data(self, X, dtype=np.float64, reset=False)
        return (rows - self.mean_ if self.with_mean else rows) / self.scale_

    def inverse_transform(self, X: Any) -> Array:
        """Returns scaled columns in their original units."""
        check_is_fitted(self)
        rows: Array = np.asarray(X, dtype=np.float64) * self.scale_
        return rows + self.mean_ if self.with_mean else rows


class BoostedTrees(ClassifierMixin, BaseEstimator):
    """Boosted trees over the rows of all banks. `job` is a `Boost` job, and rows are frames with its columns.

    `schema` is this bank's own, as in `Job.fit`. A frame in which an identifier repeats needs it.
    """

    #: An estimator that an earlier version saved has none.
    schema: Schema | None = None

    def __init__(self, job: Job | None = None, schema: Schema | None = None) -> None:
        self.job = job
        self.schema = schema

    def __sklearn_clone__(self) -> Self:
        """Returns an unfitted copy that shares the job."""
        return type(self)(self.job, self.schema)

    def __getstate__(self) -> dict[str, Any]:
        """Returns the state without the job, which cannot be pickled."""
        return dict(super().__getstate__()) | {"job": None}

    def fit(self, X: Any, y: Any) -> Self:
        """Grows the trees together with the other banks. A job trains one model, so other rows need a new job."""
        if self.job is None or self.job.kind != "boost":
            raise ValueError("boosted trees need a job of [boost]: BoostedTrees(party.open(job))")
        if not hasattr(X, "columns"):
            raise TypeError("the job finds its columns by name: give a frame")
        schema = self.job.spec["schema"]
        target = np.asarray(y)
        frame = {str(name): X[name] for name in X.columns} | {schema["target"]: target}
        columns = {name: _column(values) for name, values in frame.items()}
        rows = _hash_columns(columns)
        if _trained_rows.get(self.job, rows) != rows:
            raise ValueError(
                "this job has already trained its model on other rows; create a new Boost job for each fit. Instead "
                "of cross-validation, use validation_fraction or an Evaluate job"
            )
        self.model_ = self.job.fit(
            _core.Frame.of_columns(list(columns.items())), schema=self.schema
        )
        _trained_rows[self.job] = rows
        self.feature_names_in_ = np.array([str(name) for name in X.columns], dtype=object)
        self.n_features_in_ = len(self.feature_names_in_)
        labels = np.unique(target).tolist()
        own = {_text(label): label for label in labels if not isinstance(label, str)}
        if set(labels) <= {"t", "f", "T", "F"}:
            own = {"true" if label in "tT" else "false": label for label in labels}
        # A column of Python objects does not reveal the type of its labels.
        like = np.array(labels)
        classes = np.array([own.get(name.lower(), _like(name, like)) for name in schema["classes"]])
        # The schema puts the positive class last, but scikit-learn's metrics assume sorted classes.
        self._class_order = np.argsort(classes)
        self.classes_ = classes[self._class_order]
        return self

    def _scores(self, X: Any) -> Array:
        """Scores a frame, or an array with the columns of the training in their order."""
        if _is_array(X) and hasattr(self, "feature_names_in_"):
            X = _name_columns(X, self.feature_names_in_)
        scores = self.model_.scores(X, schema=self.schema)
        # An estimator that an earlier version saved has its classes in the schema's order.
        order = getattr(self, "_class_order", ())
        return scores[:, order] if len(order) else scores

    def predict_proba(self, X: Any) -> Array:
        """Returns the probability of each class, in the order of `classes_`, which is sorted."""
        check_is_fitted(self)
        if not len(self.classes_):
            raise ValueError("these trees predict a number, which has no classes: predict(X)")
        return self._scores(X)

    def predict(self, X: Any) -> Array:
        """Returns the most probable class, or the predicted number for a numeric target."""
        check_is_fitted(self)
        scores = self._scores(X)
        found: Array = self.classes_[scores.argmax(1)] if len(self.classes_) else scores[:, 0]
        return found

    def score(self, X: Any, y: Any, sample_weight: Any = None) -> float:
        """Returns the accuracy, or R^2 for a numeric target."""
        how = accuracy_score if len(self.classes_) else r2_score
        return float(how(y, self.predict(X), sample_weight=sample_weight))

    def to_xgboost(self) -> Any:
        """Returns the trees as an `xgboost.Booster`, which reads the output of `model_.features`.

        The booster keeps the schema's order of classes, so with two classes it scores the schema's positive class.
        """
        check_is_fitted(self)
        return self.model_.to_xgboost()


def _is_array(X: Any) -> bool:
    return isinstance(X, np.ndarray) and X.dtype.names is None


def _name_columns(X: Array, names: Array) -> dict[str, Any]:
    """Returns the columns of an array under these names."""
    if X.ndim != 2 or X.shape[1] != len(names):
        raise ValueError(
            f"the array has the shape {X.shape}; the model takes rows of {', '.join(names)}"
        )
    return {name: X[:, place].tolist() for place, name in enumerate(names)}


def _text(value: Any) -> str:
    """Returns a class as schemas write it."""
    whole = isinstance(value, float) and value.is_integer()
    return str(int(value) if whole else value).lower()


def _like(name: str, target: Array) -> Any:
    """Converts a class that this bank lacks to the type of its other labels."""
    if target.dtype.kind == "b":
        return name.lower() in ("1", "true")
    with suppress(ValueError):
        if target.dtype.kind in "iuf":
            return target.dtype.type({"true": "1", "false": "0"}.get(name.lower(), name)).item()
    return name


def plain(model: Any) -> Any:
    """Returns the fitted model with only scikit-learn classes in it, so that you can save or serve it."""
    if isinstance(model, Pipeline):
        return Pipeline([(name, plain(step)) for name, step in model.steps])
    if isinstance(model, ColumnTransformer):
        found = copy.copy(model)
        found.transformers_ = [
            (name, plain(step), columns) for name, step, columns in model.transformers_
        ]
        found.transformers = found.transformers_
        return found
    if isinstance(model, Federated):
        check_is_fitted(model)
        if not hasattr(model, "feature_names_in_"):
            return model.estimator_
        # Without the names, scikit-learn would read the columns of a reordered frame by position.
        estimator = copy.copy(model.estimator_)
        estimator.feature_names_in_ = model.feature_names_in_
        return estimator
    if isinstance(model, StandardScaler):
        check_is_fitted(model)
        scaler = PlainScaler(with_mean=model.with_mean)
        scaler.mean_, scaler.var_, scaler.scale_ = model.mean_, model.var_, model.scale_
        scaler.n_features_in_, scaler.n_samples_seen_ = model.n_features_in_, 1
        if hasattr(model, "feature_names_in_"):
            scaler.feature_names_in_ = model.feature_names_in_
        _copy_output_setting(model, scaler)
        return scaler
    return model


class ModelColumns(TransformerMixin, BaseEstimator):
    """A transformer that turns a frame into a finished model's features, as `quorate predict` does."""

    def __init__(self, model: str) -> None:
        self.model = model

    def __sklearn_is_fitted__(self) -> bool:
        return True

    def fit(self, X: Any, y: Any = None) -> Self:
        """Does nothing, because the model is finished."""
        return self

    @property
    def feature_names_in_(self) -> Array:
        """The model's columns, in the order that an array must have."""
        return np.array(list(self._kinds), dtype=object)

    @property
    def n_features_in_(self) -> int:
        """The number of the model's columns."""
        return len(self._kinds)

    @property
    def _kinds(self) -> dict[str, Any]:
        columns = _find_training(json.loads(self.model))["schema"]["columns"]
        return {column["name"]: column["kind"] for column in columns}

    def transform(self, X: Any) -> Array:
        """Returns the standardised features of a frame or a numeric array. A missing number counts as the mean."""
        if _is_array(X):
            for name, kind in self._kinds.items():
                is_measure = "measure" in kind and kind["measure"]["of"] == "number"
                if "numeric" not in kind and not is_measure:
                    raise TypeError(
                        f"the column {name} is not numeric, so pass a frame instead of an array"
                    )
            X = _name_columns(X, self.feature_names_in_)
        frame = to_frame(X)
        found = np.frombuffer(_core.inputs(self.model, frame), dtype=np.float64)
        return found.reshape(frame.shape[0], -1)


def _find_training(document: Mapping[str, Any]) -> Any:
    """Returns a model's table `[train]`, which an evaluation or a fairness constraint may wrap."""
    workload = document["workload"]
    return (workload.get("evaluated") or workload.get("fair") or workload).get("train", {})


def from_model(
    document: Mapping[str, Any],
    *,
    text_labels: bool | None = None,
    spellings: Sequence[str] | None = None,
) -> Pipeline:
    """Returns a logistic model from `Job.fit` as a fitted pipeline that reads frames with the job's columns.

    `spellings` are the classes as the caller's labels have them, if those are text.
    """
    if "logistic" not in _find_training(document).get("model", {}) or document.get("hidden"):
        raise ValueError(
            "to_sklearn supports only logistic regression; use model.scores, or to_xgboost for boosted trees"
        )
    model = LogisticRegression()
    if text_labels is None:
        # A dictionary of columns passes its booleans as these words.
        text_labels = spellings is not None and set(spellings) != {"false", "true"}
    names = _find_training(document)["schema"]["classes"]
    classes = np.array(spellings or names) if text_labels else _parse_labels(names)
    # Each output has its weights, and then its bias. A model with noise has them only under this key.
    outputs = np.array(document["params"]).reshape(1 if len(names) == 2 else len(names), -1)
    weights, bias = outputs[:, :-1], outputs[:, -1]
    # The document puts the positive class last, but scikit-learn's metrics assume sorted classes.
    order = np.argsort(classes)
    if len(weights) > 1:
        weights, bias = weights[order], bias[order]
    elif order[0] == 1:
        weights, bias = -weights, -bias
    model.classes_, model.coef_, model.intercept_ = classes[order], weights, bias
    model.n_features_in_ = model.coef_.shape[1]
    return Pipeline([("features", ModelColumns(json.dumps(document))), ("model", model)])
