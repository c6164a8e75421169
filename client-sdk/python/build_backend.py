"""Builds the package with its program from a checkout, as PEP 517 describes.

The extension module contains the program's code, and `launcher.c` starts it. With the setting `built=FOLDER`, the
backend packs the library in that folder instead of compiling it. `CC`, `NM` and `STRIP` name the tools for
another architecture.
"""

import contextlib
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import maturin

PACKAGE = Path(__file__).resolve().parent
CHECKOUT = PACKAGE.parents[1]
BUILD = "build --release --locked -p quorate-python"
LIBRARY = "lib_core.so"
MODULE = "_core.abi3.so"

Settings = dict[str, str] | None


def prepare_metadata_for_build_wheel(
    metadata_directory: str, config_settings: Settings = None
) -> str:
    folder = os.path.abspath(metadata_directory)
    with _in_package():
        return str(maturin.prepare_metadata_for_build_wheel(folder))


def build_wheel(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None
) -> str:
    built = (config_settings or {}).get("built")
    folder = Path(built) if built else _compile()
    with tempfile.TemporaryDirectory() as parts, tempfile.TemporaryDirectory() as packed:
        prepare_metadata_for_build_wheel(parts)
        package = Path(parts, "quorate_client")
        leftovers = shutil.ignore_patterns("_bin", "__pycache__", "*.so")
        shutil.copytree(PACKAGE / "python" / package.name, package, ignore=leftovers)
        subprocess.run([*_find_tool("strip"), "-o", package / MODULE, folder / LIBRARY], check=True)
        _link_program(package)
        subprocess.run([sys.executable, "-m", "wheel", "pack", parts, "-d", packed], check=True)
        (wheel,) = Path(packed).iterdir()
        shutil.copy(wheel, wheel_directory)
        return wheel.name


def build_editable(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None
) -> str:
    """Builds only the extension module. An editable installation uses the program on PATH."""
    folder = os.path.abspath(wheel_directory)
    with _in_package():
        return str(maturin.build_editable(folder, config_settings, metadata_directory))


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    raise RuntimeError(
        "the package needs the whole repository; run `make python` to build a wheel, or `pip install git+URL`"
    )


@contextlib.contextmanager
def _in_package() -> Iterator[None]:
    """Prepares the folder in which maturin expects the project."""
    missing = [tool for tool in ("cargo", "cc", "nm", "strip") if shutil.which(tool) is None]
    if missing:
        sys.exit(
            f"error: building Quorate needs {', '.join(missing)}; install Rust (https://rustup.rs) and a C compiler"
        )
    for licence in CHECKOUT.glob("LICENSE-*"):
        shutil.copy(licence, PACKAGE)
    with contextlib.chdir(PACKAGE):
        yield


def _find_tool(name: str) -> list[str]:
    return shlex.split(os.environ.get(name.upper()) or name)


def _link_program(package: Path) -> None:
    """Links the launcher with the extension module in `package`."""
    listing = [*_find_tool("nm"), "--dynamic", "--undefined-only", MODULE]
    symbols = subprocess.check_output(listing, cwd=package, text=True).split()
    of_python = [name for name in symbols if name.startswith(("Py", "_Py"))]
    line = [*_find_tool("cc"), "-s", "-o", "_bin/quorate", str(PACKAGE / "launcher.c")]
    line += ["-L.", f"-l:{MODULE}"]
    # Unlike RUNPATH, RPATH precedes LD_LIBRARY_PATH, where another package may have a module of this name.
    line += ["-rdynamic", "-Wl,--disable-new-dtags,-rpath,$ORIGIN/.."]
    line += [f"-Wl,--defsym={name}=python_is_absent" for name in of_python]
    (package / "_bin").mkdir()
    subprocess.run(line, cwd=package, check=True)


def _compile() -> Path:
    """Builds the extension module, and returns its folder."""
    # Cargo reads the checkout's .cargo/config.toml only if it starts there.
    line = ["cargo", *BUILD.split(), "--message-format=json-render-diagnostics"]
    printed = subprocess.run(line, cwd=CHECKOUT, stdout=subprocess.PIPE, check=True).stdout
    messages = map(json.loads, printed.splitlines())
    files = (Path(file) for message in messages for file in message.get("filenames", []))
    return next(file.parent for file in files if file.name == LIBRARY)
