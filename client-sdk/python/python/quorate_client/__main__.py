"""`python -m quorate_client` runs the program `quorate`. Pass `--help` for its usage."""

import os
import sys

from .binary import path


def main() -> None:
    """Replaces this process with the program, and passes on the arguments."""
    program = path()
    os.execv(program, [program, *sys.argv[1:]])


if __name__ == "__main__":
    main()
