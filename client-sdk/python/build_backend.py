"""Builds the package with its program from a checkout, as PEP 517 describes.

maturin alone packs only the extension module. One call of cargo builds both, so the crates they share compile once.
With the setting `built=FOLDER`, the backend packs the program and the library in that folder instead.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import maturin

PACKAGE = Path(__file__).resolve().parent
CHECKOUT = PACKAGE.parents[1]
#: All features but paillier, which needs m4 and GMP.
BUILD = "build --release --locked -p quorate-server -p quorate-python --no-default-features -F quorate-server/full"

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
        (package / "_bin").mkdir()
        for source, target in [("quorate", "_bin/quorate"), ("lib_core.so", "_core.abi3.so")]:
            subprocess.run(["strip", "-o", package / target, folder / source], check=True)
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
    missing = [tool for tool in ("cargo", "cc", "strip") if shutil.which(tool) is None]
    if missing:
        sys.exit(
            f"error: building Quorate needs {', '.join(missing)}; install Rust (https://rustup.rs) and a C compiler"
        )
    for licence in CHECKOUT.glob("LICENSE-*"):
        shutil.copy(licence, PACKAGE)
    with contextlib.chdir(PACKAGE):
        yield


def _compile() -> Path:
    """Builds the program and the extension module, and returns their folder."""
    # Cargo reads the checkout's .cargo/config.toml only if it starts there.
    line = ["cargo", *BUILD.split(), "--message-format=json-render-diagnostics"]
    printed = subprocess.run(line, cwd=CHECKOUT, stdout=subprocess.PIPE, check=True).stdout
    programs = (json.loads(message).get("executable") for message in printed.splitlines())
    return Path(next(filter(None, programs))).parent
