"""Runs the rounds of a job on the executors of Spark, through `DataFrame.mapInArrow` alone.

The frame is read once, into encrypted files in a work folder, because even a persisted frame can change between rounds.
Files never change, and each attempt of a task writes new ones, so retries and speculation alter no sum. The party's
identity and store stay on the driver.
"""

from __future__ import annotations

import os
import secrets
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

import pyarrow as pa
import pyarrow.fs

from . import _core

#: Cells of a shard. A task takes about 30 bytes of memory for each.
SHARD_CELLS = 1 << 25
#: Rows that the driver gets, for its warnings and for the comparison with a model of its own.
SAMPLE_ROWS = 1 << 17


@dataclass(frozen=True)
class _Folder:
    """A folder that the driver and all executors reach. Its key exists only for one call of a job."""

    uri: str
    key: bytes = field(repr=False)
    #: Joins the parsed path and never the URI, which may end in options or a fragment.
    subfolder: str = ""

    def __reduce__(self) -> tuple[Any, ...]:
        # An executor opens the file system itself, with its own settings and credentials.
        return _Folder, (self.uri, self.key, self.subfolder)

    @cached_property
    def _parsed(self) -> tuple[Any, str]:
        system, path = pyarrow.fs.FileSystem.from_uri(self.uri)
        return system, path.rstrip("/")

    def locate(self, name: str) -> tuple[Any, str]:
        system, path = self._parsed
        return system, "/".join([path, *filter(None, [self.subfolder, name])])

    def write(self, content: bytes) -> str:
        name = secrets.token_bytes(24)
        system, path = self.locate(name.hex())
        with system.open_output_stream(path) as file:
            file.write(_core.encrypt_file(self.key, name, content))
        return name.hex()

    def read(self, name: str) -> bytes:
        system, path = self.locate(name)
        with system.open_input_file(path) as file:
            return _core.decrypt_file(self.key, bytes.fromhex(name), file.read())

    def erase(self, names: Iterable[str | None]) -> None:
        for system, path in (self.locate(name) for name in names if name):
            system.delete_file(path)

    def write_rows(self, table: Any) -> str:
        sink = pa.BufferOutputStream()
        with pa.ipc.new_stream(sink, table.schema) as stream:
            stream.write_table(table)
        return self.write(sink.getvalue().to_pybytes())

    def read_rows(self, names: Iterable[str]) -> Any:
        return pa.concat_tables(pa.ipc.open_stream(self.read(name)).read_all() for name in names)


def _in_utc(table: Any) -> Any:
    """Returns the table with its times in UTC, because Spark labels them with the zone of its session."""
    fields = [
        own.with_type(pa.timestamp(own.type.unit, "UTC")) if getattr(own.type, "tz", None) else own
        for own in table.schema
    ]
    return table.cast(pa.schema(fields))


def _group(items: Iterable[Any], rows_of: Callable[[Any], int], most: int) -> Iterator[list[Any]]:
    """Yields consecutive items that have at most so many rows together, and larger items alone."""
    group: list[Any] = []
    rows = 0
    for item in items:
        if group and rows + rows_of(item) > most:
            yield group
            group, rows = [], 0
        group.append(item)
        rows += rows_of(item)
    if group:
        yield group


def _pin(folder: _Folder, most_rows: int, batches: Iterable[Any]) -> Iterator[Any]:
    """Writes the rows of one partition, and yields the name and the rows of each file."""
    for group in _group(batches, len, most_rows):
        table = _in_utc(pa.Table.from_batches(group))
        yield pa.record_batch({"name": [folder.write_rows(table)], "rows": [len(table)]})


def _sample(folder: _Folder, step: int, number: int, files: list[str], _: str | None) -> list[str]:
    table = folder.read_rows(files)
    return [folder.write_rows(table.take(pa.array(range(0, len(table), step), pa.int64())))]


def _answer(
    folder: _Folder, request: str, number: int, files: list[str], memo: str | None
) -> list[str]:
    # Spark sets this to the cores of one task.
    os.environ.setdefault("RAYON_NUM_THREADS", os.environ.get("OMP_NUM_THREADS", "1"))
    written = _core.answer_request(
        folder.read(request),
        number,
        folder.read(memo) if memo else None,
        lambda: _core.Frame.of_arrow(folder.read_rows(files)),
    )
    return [folder.write(content) for content in written if content is not None]


_Task = Callable[[int, list[str], str | None], list[str]]


def _run_tasks(
    task: _Task, shards: list[tuple[list[str], str | None]], batches: Iterable[Any]
) -> Iterator[Any]:
    for batch in batches:
        for number in batch.column(0).to_pylist():
            yield pa.record_batch({"shard": [number], "names": [task(number, *shards[number])]})


class _Shards:
    """The rows of a frame as they were when it was read."""

    def __init__(self, frame: Any, folder: _Folder) -> None:
        self._session, self._folder = frame.sparkSession, folder
        most = max(SHARD_CELLS // max(len(frame.columns), 1), 1)
        files = frame.mapInArrow(partial(_pin, folder, most), "name string, rows long").collect()
        self._rows = sum(file.rows for file in files)
        groups = _group(files, lambda file: file.rows, most)
        self._files = [[file.name for file in group] for group in groups]
        if not self._files:
            self._files = [[folder.write_rows(_in_utc(frame.limit(0).toArrow()))]]
        #: The file with what each shard need not compute again.
        self._memos: list[str | None] = [None] * len(self._files)

    def _run(self, task: _Task) -> list[list[str]]:
        """Returns the files that a task has written for each shard."""
        count = len(self._files)
        work = partial(_run_tasks, task, list(zip(self._files, self._memos, strict=True)))
        numbers = self._session.range(0, count, 1, count)
        done = sorted(numbers.mapInArrow(work, "shard long, names array<string>").collect())
        if [row.shard for row in done] != list(range(count)):
            raise RuntimeError("Spark did not return each shard once; call the job again")
        return [row.names for row in done]

    def sample(self) -> _core.Frame:
        """Returns an even sample of the rows."""
        step = max(-(-self._rows // SAMPLE_ROWS), 1)
        files = self._run(partial(_sample, self._folder, step))
        return _core.Frame.of_arrow(self._folder.read_rows(name for (name,) in files))

    def ask(self, request: bytes) -> Iterator[bytes]:
        """Yields the answer of each shard. They travel as files, because Spark limits the size of a result."""
        asked = self._folder.write(request)
        for number, (answer, *memo) in enumerate(self._run(partial(_answer, self._folder, asked))):
            yield self._folder.read(answer)
            self._folder.erase([answer])
            if memo:
                outdated, self._memos[number] = self._memos[number], memo[0]
                self._folder.erase([outdated])
        self._folder.erase([asked])


def _qualify(session: Any, folder: str) -> str:
    """Returns the URI of a folder as Spark reads it: without a scheme, it is on Hadoop's default file system."""
    # Spark Connect has no JVM to ask.
    if ":/" in folder or not hasattr(session, "_jsc"):
        return folder
    path = session._jvm.org.apache.hadoop.fs.Path(folder)
    system = path.getFileSystem(session._jsc.hadoopConfiguration())
    return str(system.makeQualified(path).toUri().toASCIIString())


def _follow_hadoop(session: Any, folder: str) -> str:
    """Returns an `s3a` folder as PyArrow names it, at the endpoint that Hadoop uses for its bucket."""
    parts = urlsplit(folder)
    if parts.scheme != "s3a":
        return folder
    options = dict(parse_qsl(parts.query))
    if "endpoint_override" in options:
        return "s3" + folder[len("s3a") :]
    if not hasattr(session, "_jsc"):
        raise TypeError(
            f"Spark Connect does not tell Hadoop's endpoint for {folder}; write s3:// for AWS, and add "
            "?endpoint_override=HOST:PORT for another server"
        )
    hadoop = session._jsc.hadoopConfiguration()

    def read(name: str) -> str:
        own = hadoop.get(f"fs.s3a.bucket.{parts.netloc}.{name}")
        return str(own or hadoop.get(f"fs.s3a.{name}") or "").strip()

    # PyArrow would otherwise follow these variables.
    is_diverted = any(map(os.environ.get, ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"]))
    if endpoint := read("endpoint") or ("s3.amazonaws.com" if is_diverted else ""):
        scheme, _, host = endpoint.rpartition("://")
        default = "http" if read("connection.ssl.enabled").lower() == "false" else "https"
        options = {"endpoint_override": host.rstrip("/"), "scheme": scheme or default, **options}
    if region := read("endpoint.region"):
        options.setdefault("region", region)
    return parts._replace(scheme="s3", query=urlencode(options)).geturl()


def _choose_work(session: Any) -> str:
    if checkpoints := session.conf.get("spark.checkpoint.dir", None):
        return _qualify(session, checkpoints)
    if str(session.conf.get("spark.master", "")).startswith("local"):
        return tempfile.gettempdir()
    raise TypeError(
        "a Spark frame needs a folder that the driver and all executors can write; "
        'pass work="s3://bucket/folder", or a shared path'
    )


@contextmanager
def pin_frame(
    frame: Any, work: str | os.PathLike[str] | None
) -> Iterator[tuple[_core.Frame, Callable[[bytes], Iterator[bytes]]]]:
    """Fixes the rows of a frame for a `with` block. Yields their sample, and the function that asks their shards."""
    place = _choose_work(frame.sparkSession) if work is None else os.fspath(work)
    place = place if ":/" in place else os.path.abspath(os.path.expanduser(place))
    place = _follow_hadoop(frame.sparkSession, place)
    folder = _Folder(place, secrets.token_bytes(32), f"quorate-{secrets.token_hex(8)}")
    system, path = folder.locate("")
    # `create_dir` accepts an existing folder, whose files would then be erased with ours.
    if system.get_file_info(path).type != pyarrow.fs.FileType.NotFound:
        raise FileExistsError(f"the temporary folder {path} already exists; call the job again")
    system.create_dir(path)
    try:
        shards = _Shards(frame, folder)
        yield shards.sample(), shards.ask
    finally:
        # Without the key, what an interrupted task still writes is unreadable.
        with suppress(OSError):
            system.delete_dir(path)
