"""A pytest plugin that leaves out each released test that is also one of today's.

That is a test whose source, file's helpers and helper files are unchanged, and that names no part of
the manual with other examples.
"""

import ast
import functools
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
TODAY = ROOT / "client-sdk" / "python" / "tests"
HAS_UNCHANGED_TESTS = pytest.StashKey[bool]()


def read_examples(file: Path) -> list[bytes]:
    """Returns the blocks of Python in a page, and the whole of any other file."""
    content = file.read_bytes() if file.exists() else b""
    if file.suffix != ".md":
        return [content]
    return re.findall(rb"^```python\n(.*?)^```", content, re.M | re.S)


@functools.cache
def list_changed_names(released_root: Path) -> set[str]:
    """Returns the manual's changed files and their subfolders, as a dumped statement has them."""
    files = [released_root / "README.md", *filter(Path.is_file, released_root.glob("docs/**/*"))]
    paths = [file.relative_to(released_root) for file in files]
    changed = [p for p in paths if read_examples(released_root / p) != read_examples(ROOT / p)]
    folders = {part for path in changed for part in path.parent.parts} - {"docs"}
    # A word such as "payments" is a folder only as part of a path.
    in_paths = {f"op=Div(), right={ast.dump(ast.Constant(folder))}" for folder in folders}
    return in_paths | {ast.dump(ast.Constant(path.name)) for path in changed}


def read_helper_files(folder: Path) -> dict[Path, bytes]:
    files = [file for file in folder.rglob("*") if file.is_file() and file.suffix != ".pyc"]
    helpers = [file for file in files if not file.match("test_*.py") and file.suffix != ".txt"]
    return {file.relative_to(folder): file.read_bytes() for file in helpers}


def split_file(file: Path) -> tuple[dict[str, str], list[str]]:
    """Returns the tests of a file by their names, and its other statements."""
    tests, others = {}, []
    for statement in ast.parse(file.read_text()).body:
        if isinstance(statement, ast.FunctionDef) and statement.name.startswith("test_"):
            tests[statement.name] = ast.dump(statement)
        else:
            others.append(ast.dump(statement))
    return tests, others


@functools.cache
def list_unchanged_tests(released: Path) -> set[str]:
    today = TODAY / released.name
    if not today.exists():
        return set()
    if not read_helper_files(released.parent).items() <= read_helper_files(TODAY).items():
        return set()
    (old_tests, old_others), (tests, others) = split_file(released), split_file(today)
    changed = list_changed_names(released.parents[3])

    def reads_changes(source: str) -> bool:
        return any(name in source for name in changed)

    if old_others != others or any(map(reads_changes, others)):
        return set()
    return {name for name, source in old_tests.items() & tests.items() if not reads_changes(source)}


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    unchanged = [item for item in items if item.originalname in list_unchanged_tests(item.path)]
    config.hook.pytest_deselected(items=unchanged)
    items[:] = [item for item in items if item not in unchanged]
    config.stash[HAS_UNCHANGED_TESTS] = bool(unchanged)


def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> None:
    """A run succeeds if it is empty because today's tests include all of the released ones."""
    is_empty = exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED
    if is_empty and session.config.stash.get(HAS_UNCHANGED_TESTS, False):
        session.exitstatus = pytest.ExitCode.OK
