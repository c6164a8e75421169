"""A call with a frame of Spark erases its own subfolder of `work`, and nothing else. No test needs a JVM."""

import pickle
from collections import namedtuple
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pyarrow as pa
import pyarrow.fs
import pytest

from quorate_client import _spark

OWN = "quorate-0123456789abcdef"


class Frame:
    """A frame and its session. Tasks are pickled, as on their way to an executor."""

    def __init__(self, values=(1, 2, 3), fails=False):
        self.batch, self.fails = pa.record_batch({"a": list(values)}), fails
        self.columns, self.sparkSession = ["a"], self

    def range(self, start, end, *_):
        return Frame(range(start, end))

    def mapInArrow(self, task, _):
        table = pa.Table.from_batches(pickle.loads(pickle.dumps(task))([self.batch]))
        if self.fails:
            raise RuntimeError("a task has failed")
        row = namedtuple("Row", table.column_names)
        return SimpleNamespace(collect=lambda: [row(**own) for own in table.to_pylist()])


def read_tree(root):
    return {path: path.is_file() and path.read_text() for path in root.rglob("*")}


@pytest.fixture
def root(tmp_path, monkeypatch):
    """The current and the home folder, with a foreign file wherever a misread `work` could lead."""
    for name in ["", "w", "w/quorate-other", "w x", "w%20x", "w?x", "w#x"]:
        (tmp_path / name).mkdir(exist_ok=True)
        (tmp_path / name / "export.parquet").write_text("foreign")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(_spark.secrets, "token_hex", lambda _: OWN.removeprefix("quorate-"))
    return tmp_path


@pytest.mark.parametrize("failure", [None, "task", "job"])
@pytest.mark.parametrize(
    ("work", "folder"),
    [
        ("{uri}/w", "w"),
        ("{uri}/w//", "w"),
        ("{uri}/w?use_mmap", "w"),
        ("{uri}/w/?use_mmap", "w"),
        ("{uri}/w?", "w"),
        ("{uri}/w#x", "w"),
        ("{uri}/w?use_mmap#x/", "w"),
        ("{uri}/w%20x?use_mmap", "w x"),
        ("{uri}/w%2520x", "w%20x"),
        ("{uri}/w%3Fx", "w?x"),
        ("{uri}/w%23x", "w#x"),
        ("{path}/w/", "w"),
        ("{path}/w?x", "w?x"),
        ("{path}/w#x", "w#x"),
        ("{path}/w%20x", "w%20x"),
        ("~/w x", "w x"),
        ("", ""),
        (Path("w?x"), "w?x"),
    ],
)
def test_a_call_writes_and_erases_only_its_own_subfolder(root, work, folder, failure):
    if isinstance(work, str):
        work = work.format(uri=root.as_uri(), path=root)
    before, own = read_tree(root), root / folder / OWN
    with (
        pytest.raises(RuntimeError, match=f"a {failure} has failed") if failure else nullcontext(),
        _spark.pin_frame(Frame(fails=failure == "task"), work),
    ):
        # The rows and their sample.
        assert len(list(own.iterdir())) == 2
        assert set(root.rglob("*")) == {*before, own, *own.iterdir()}
        if failure:
            raise RuntimeError("a job has failed")
    assert read_tree(root) == before


@pytest.mark.parametrize(
    ("work", "error"),
    [
        ("unknown://{path}/w", ValueError),
        ("{uri}/w x", ValueError),
        ("{uri}/w%00", ValueError),
        ("{uri}/w/export.parquet?use_mmap", OSError),
    ],
)
def test_a_rejected_place_stays_as_it_is(root, work, error):
    before = read_tree(root)
    with pytest.raises(error), _spark.pin_frame(Frame(), work.format(uri=root.as_uri(), path=root)):
        pass
    assert read_tree(root) == before


def test_an_existing_subfolder_is_neither_used_nor_erased(root):
    (root / "w/quorate-other").rename(root / "w" / OWN)
    before = read_tree(root)
    with pytest.raises(FileExistsError, match=OWN), _spark.pin_frame(Frame(), "w"):
        pass
    assert read_tree(root) == before


@pytest.mark.parametrize("scheme", ["s3", "s3a"])
def test_the_driver_and_each_task_parse_the_unchanged_uri_of_a_bucket_once(
    root, monkeypatch, scheme
):
    place, parsed = "://w?region=eu-west-1&endpoint_override=storage.invalid/", []

    def open_bucket(uri):
        parsed.append(uri)
        return pyarrow.fs.SubTreeFileSystem(str(root), pyarrow.fs.LocalFileSystem()), "w"

    monkeypatch.setattr(pyarrow.fs, "FileSystem", SimpleNamespace(from_uri=open_bucket))
    before = read_tree(root)
    with _spark.pin_frame(Frame(), scheme + place):
        assert len(list((root / "w" / OWN).iterdir())) == 2
    # The driver, the task that copies the rows, and the task that samples them.
    assert parsed == ["s3" + place] * 3
    assert read_tree(root) == before


@pytest.mark.parametrize(
    ("settings", "query"),
    [
        ({}, ""),
        ({"fs.s3a.endpoint": "http://own:9000/"}, "?endpoint_override=own%3A9000&scheme=http"),
        (
            {"fs.s3a.endpoint": "other", "fs.s3a.bucket.w.endpoint": "own"},
            "?endpoint_override=own&scheme=https",
        ),
        (
            {"fs.s3a.endpoint": "own", "fs.s3a.connection.ssl.enabled": "false"},
            "?endpoint_override=own&scheme=http",
        ),
        ({"fs.s3a.endpoint.region": "eu-west-1"}, "?region=eu-west-1"),
    ],
)
def test_an_s3a_folder_goes_to_the_endpoint_of_hadoop(monkeypatch, settings, query):
    for name in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"]:
        monkeypatch.delenv(name, raising=False)
    session = SimpleNamespace(_jsc=SimpleNamespace(hadoopConfiguration=lambda: settings))
    assert _spark._follow_hadoop(session, "s3a://w/x") == "s3://w/x" + query
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://elsewhere")
    assert "endpoint_override=" in _spark._follow_hadoop(session, "s3a://w/x")


def test_an_s3a_folder_is_rejected_where_hadoop_cannot_be_asked():
    with pytest.raises(TypeError, match="endpoint_override"), _spark.pin_frame(Frame(), "s3a://w"):
        pass
