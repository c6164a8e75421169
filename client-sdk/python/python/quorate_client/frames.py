"""Converts pandas, polars and pyarrow frames, Arrow streams and dictionaries of arrays, to the library's table type."""

from __future__ import annotations

import os
import re
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from decimal import Decimal
from typing import Any

import numpy as np

from . import _core


def is_spark(data: Any) -> bool:
    """Returns whether this is a frame of Spark or Spark Connect."""
    return hasattr(type(data), "mapInArrow")


def to_frame(data: Any) -> _core.Frame:
    """Converts a frame, a dictionary of columns or the path of a file to a table."""
    if isinstance(data, _core.Frame):
        return data
    if isinstance(data, str | os.PathLike):
        return _core.Frame.of_file(os.path.expanduser(data))
    if type(data).__name__ == "LazyFrame":
        raise TypeError("expected a table, but got a LazyFrame; call `.collect()` first")
    if is_spark(data):
        raise TypeError(
            "only `job.fit`, `job.stats` and `job.evaluate` take a frame of Spark; pass `frame.toArrow()`, "
            "or a sample such as `frame.sample(0.01).toArrow()`"
        )
    if hasattr(data, "reset_index"):
        # The index of a pandas frame would come along as a column. Arrow shares memory that the caller may change.
        data = _spell_categories(data.reset_index(drop=True).copy())
    if type(data).__module__.startswith("polars.") and hasattr(data, "schema"):
        data = _replace_polars_types(data)
    if hasattr(data, "__arrow_c_stream__"):
        try:
            frame = _core.Frame.of_arrow(data)
        except ImportError:
            # pandas needs pyarrow for it, and goes on without.
            pass
        except (TypeError, ValueError, NotImplementedError, OverflowError):
            if not hasattr(data, "iloc") or data.ndim != 2 or not data.columns.is_unique:
                raise
            return _core.Frame.of_arrow(_replace_pandas_types(data))
        else:
            if not hasattr(data, "__len__") and frame.shape[0] == 0:
                why = "the stream has no rows. It can be read only once, so use a table for a second call"
                warnings.warn(why, stacklevel=3)
            return frame
    if hasattr(data, "columns") and hasattr(data, "__getitem__"):
        data = {name: data[name] for name in data.columns}
    if not isinstance(data, Mapping):
        raise TypeError(
            f"expected a table, but got {type(data).__name__}; pass a pandas, polars or pyarrow frame, a dictionary "
            "of columns, or a path. For one row of a pandas frame, use `frame.iloc[[0]]`"
        )
    _check_indexes(data)
    columns = {str(name): _column(data[name]) for name in data}
    for name in data:
        if (seconds := _count_seconds(data[name])) is not None:
            columns.setdefault(f"{name}.seconds", seconds)
    return _core.Frame.of_columns(list(columns.items()))


def _spell_categories(frame: Any) -> Any:
    """Gives texts to the pandas categories that Arrow stores as structures or bare numbers, such as intervals."""
    for at, kind in enumerate(frame.dtypes if frame.ndim == 2 else ()):
        if kind.name == "category" and kind.categories.dtype.name.startswith(
            ("interval", "period")
        ):
            frame.isetitem(at, frame.iloc[:, at].cat.rename_categories(_spell_level))
    return frame


def _spell_level(level: Any) -> str:
    """Spells an interval alike, whether its ends are whole numbers or floats."""
    return re.sub(r"\.0(?=[,\])])", "", str(level))


def _replace_pandas_types(frame: Any) -> Any:
    """Converts each column that pyarrow rejects, so that one odd cell or unused column does not end the call."""
    for at in range(frame.shape[1]):
        try:
            frame.iloc[:, [at]].__arrow_c_stream__()
        except (TypeError, ValueError, NotImplementedError, OverflowError):
            frame.isetitem(at, _column(frame.iloc[:, at]))
    return frame


def _replace_polars_types(frame: Any) -> Any:
    """Converts the columns of polars that Arrow lacks, or whose memory the two lay out differently."""
    replaced = []
    for name, kind in frame.schema.items():
        if str(kind) in ("Int128", "UInt128", "Null"):
            replaced.append(frame[name].cast(str))
        elif str(kind) == "Object":
            replaced.append(type(frame[name])(name, _column(frame[name].to_list()), strict=False))
        elif kind.is_nested() and "Int128" in str(kind) and frame.width == 1:
            raise TypeError(
                f"column {name} holds {kind}, which Arrow lacks; pass `frame.drop({name!r})`"
            )
        elif kind.is_nested():
            # No job reads a nested column, and one that needs it says so.
            replaced.append(frame[name].is_null().reshape((frame.height, 1)))
    return frame.with_columns(replaced)


def _count_seconds(values: Any) -> Any:
    """Returns a column of durations in seconds, and `None` for any other column."""
    array = np.asarray(values)
    if array.dtype.kind == "O":
        found = [None if _is_missing(value) else value for value in array.tolist()]
        kinds = {type(value) for value in found if value is not None}
        if not kinds or not all(issubclass(kind, timedelta | np.timedelta64) for kind in kinds):
            return None
        array = np.array(found, dtype="timedelta64[us]")
    return array / np.timedelta64(1, "s") if array.dtype.kind == "m" else None


def _check_indexes(columns: Mapping[Any, Any]) -> None:
    """Rejects pandas series that have the same rows in different orders, because columns are joined by position."""
    indexes = [column.index for column in columns.values() if hasattr(column, "reindex")]
    for index in indexes[1:]:
        if not index.equals(indexes[0]) and set(index) == set(indexes[0]):
            raise ValueError(
                "the series have their rows in different orders; align them with `pandas.DataFrame(columns)`"
            )


def _column(values: Any) -> Any:
    if isinstance(values, np.ma.MaskedArray) and np.any(values.mask):
        # `asarray` would return the values under the mask, but `tolist` returns None for them.
        values = values.tolist()
    array = np.asarray(values)
    if array.ndim != 1:
        raise ValueError(
            f"a column has {array.ndim} dimensions instead of one; pass a list for each column, even for one row, and "
            "give each column its own name"
        )
    exact = array.dtype.kind in "iu" and (
        array.size == 0 or max(abs(int(array.min())), abs(int(array.max()))) < 1 << 53
    )
    if array.dtype.kind == "f" or exact:
        return np.ascontiguousarray(array, dtype=np.float64)
    if array.dtype.kind == "M":
        array = np.datetime_as_string(array, unit="s")
        return [None if text == "NaT" else str(text) for text in array]
    found = [None if _is_missing(value) else value for value in array.tolist()]
    if all(value is None or _is_number(value) for value in found):
        return np.array([np.nan if value is None else float(value) for value in found])
    return [None if value is None else _text(value) for value in found]


def _is_number(value: Any) -> bool:
    # Codes of more digits than a float holds stay texts.
    real = isinstance(value, float) or (
        isinstance(value, Decimal) and (value % 1 != 0 or abs(value) < 1 << 53)
    )
    return real or (isinstance(value, int) and not isinstance(value, bool) and abs(value) < 1 << 53)


def _is_missing(value: Any) -> bool:
    # NaN and NaT differ from themselves; pandas' NA says neither.
    is_single = not isinstance(value, np.ndarray)
    return value is None or type(value).__name__ == "NAType" or (is_single and bool(value != value))


def _text(value: Any) -> str:
    if isinstance(value, bytes | bytearray):
        with suppress(UnicodeDecodeError):
            return value.decode()
    return str(value).lower() if isinstance(value, bool) else str(value)


def _parse_labels(names: Sequence[str]) -> Any:
    """Returns a model's classes as booleans or numbers if they all have that form, and otherwise as text."""
    if sorted(name.lower() for name in names) == ["false", "true"]:
        return np.array([name.lower() == "true" for name in names])
    for kind in (int, float):
        with suppress(ValueError):
            numbers = np.array([kind(name) for name in names])
            # Codes such as "007" stay text.
            if [str(number).removesuffix(".0") for number in numbers.tolist()] == list(names):
                return numbers
    return np.array(names)
