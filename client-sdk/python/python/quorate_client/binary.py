"""Locates and runs the program `quorate`, which ships with the package."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import warnings
from collections.abc import Sequence
from importlib.metadata import version
from pathlib import Path

from . import _core

#: Variables that would override the address and the token of an `Aggregator`.
IGNORED_VARIABLES = ("QUORATE_AGGREGATOR", "QUORATE_TOKEN")

#: Makes the program write each error, warning and note as one line of JSON.
_JSON_MESSAGES = "--json-messages"


def path() -> str:
    """Returns the path of the program `quorate`: the value of QUORATE_BIN, or else the program in the package.

    An editable installation includes no program, so it uses the one on PATH. The version must match, because an
    unrelated project has a program of the same name.
    """
    chosen = os.environ.get("QUORATE_BIN")
    found = Path(chosen) if chosen else Path(__file__).parent / "_bin" / "quorate"
    if found.is_file() and os.access(found, os.X_OK):
        return str(found)
    # This package's own command would only call this function again.
    folders = [one for one in os.get_exec_path() if not _is_own_command(Path(one, "quorate"))]
    installed = None if chosen else shutil.which("quorate", path=os.pathsep.join(folders))
    if installed is not None and _says(installed) == f"quorate {version('quorate-client')}":
        return installed
    where = f"QUORATE_BIN names {found}, which is" if chosen else "this installation has"
    raise FileNotFoundError(
        f"{where} no program that can be run. Install the wheel of quorate-client for this system again, or build the "
        "program where its source is, by `cargo install --locked --path server`, or let QUORATE_BIN name it"
    )


def _is_own_command(file: Path) -> bool:
    try:
        with file.open("rb") as content:
            return b"quorate_client.__main__" in content.read(4096)
    except OSError:
        return False


def run(
    *arguments: str, stdin: str = "", stacklevel: int = 3, inherited: Sequence[int] = ()
) -> str:
    """Runs a command of the program, and returns its standard output.

    The command's warnings and notes become Python warnings. If it fails, the function raises `Error` with its message.
    """
    done = subprocess.run(
        [path(), _JSON_MESSAGES, *arguments],
        input=stdin,
        pass_fds=inherited,
        capture_output=True,
        encoding="utf-8",
        env={name: value for name, value in os.environ.items() if name not in IGNORED_VARIABLES},
    )
    failure = ""
    # `splitlines` would also split at separators that JSON does not escape.
    for level, text in map(_read_message, done.stderr.split("\n")):
        if level == "error":
            failure = text
        elif level in ("warning", "note"):
            warnings.warn(text, stacklevel=stacklevel)
    _check_status(done.returncode, failure, done.stderr)
    return done.stdout


def follow(
    *arguments: str, folder: Path, names_result: bool = True, inherited: Sequence[int] = ()
) -> str:
    """Runs a long command with a short output like `run`, but prints its notes and progress as they come.

    The command keeps its temporary files in `folder`, which no message names. An interrupt stops it.
    Without `names_result`, the line that says where the result is written is omitted. The command gets the
    `inherited` descriptors, and a standard input that closes when this process ends.
    """
    failure = ""
    with subprocess.Popen(
        [path(), _JSON_MESSAGES, *arguments],
        stdin=subprocess.PIPE,
        pass_fds=inherited,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="utf-8",
        env=os.environ | {"TMPDIR": str(folder)},
    ) as process:
        assert process.stdout is not None and process.stderr is not None
        try:
            for level, text in map(_read_message, process.stderr):
                text = text.replace(f"{folder}/", "")
                if level == "error":
                    failure = text
                elif level == "warning":
                    warnings.warn(text, stacklevel=3)
                elif level == "note":
                    print(f"note: {text}", file=sys.stderr)
                elif level != "saved" or names_result:
                    print(text, file=sys.stderr)
            printed = process.stdout.read()
        except BaseException:
            process.terminate()
            process.wait()
            raise
    _check_status(process.returncode, failure, "")
    return printed


def _read_message(line: str) -> tuple[str | None, str]:
    """Returns the level and the text of a line of standard error. Progress and logs have no level."""
    try:
        message = json.loads(line)
        return message["level"], message["text"]
    except (ValueError, KeyError, TypeError):
        return None, line.rstrip("\n")


def _check_status(status: int, failure: str, stderr: str) -> None:
    if status != 0:
        error = _core.Error((failure or f"quorate exited with status {status}\n{stderr}").strip())
        error.code = "CONFIG"
        raise error


def _says(program: str) -> str:
    """Returns the name and version of a program, without its commit."""
    try:
        said = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=10)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return " ".join(said.stdout.split()[:2])
