#!/usr/bin/env python3
"""Builds and runs the tests in Rust by tier. tests/tiers.txt assigns each test to one.

usage: tiers.py first | second | weekly    run a tier
       tiers.py list                       print the tier, program and name of every test
       tiers.py build | test FLAGS...      run cargo on the full build
       tiers.py check DEMO_FLAGS...        lint all targets, and check the rules and the quick build's size

The full build has all features, is linted as it compiles, and lies in target/full. All tiers use it,
except that `first` makes do with the quick build of `make demo` unless QUORATE_BUILD is `full`.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
TARGET = (ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
RULES = "tests/tiers.txt"
STEP = str(ROOT / "scripts/step.sh")
CARGO = os.environ.get("CARGO", "cargo")
CORES = len(os.sched_getaffinity(0))
TIERS = ("first", "second", "weekly")

#: The libraries, programs and build scripts that `make test` may compile. Say in the commit why you raise it.
MAX_UNITS = 450
#: Ignored tests with this in their name run if the variable names the folder of their data.
OUTSIDE_TESTS = "outside_data::"
OUTSIDE_FOLDER = "QUORATE_OUTSIDE_DATA"

#: The build of `make demo`, `make test` and `cargo quick`.
QUICK = ["--no-default-features"]
#: It has a folder of its own, so that it does not replace the quick build's programs.
FULL = [
    "--workspace",
    "--exclude=xtask",
    "--features=quorate-python/test-switches",
    f"--target-dir={TARGET / 'full'}",
    "--config=build.rustc-workspace-wrapper='clippy-driver'",
    # All tiers together spend longer in these crates than it takes to optimise them. The demo does not.
    "--config=profile.dev.package.quorate-models.opt-level=2",
    "--config=profile.dev.package.quorate-protocols.opt-level=2",
]


@dataclass(frozen=True)
class Rule:
    tier: str
    program: str
    part_of_name: str

    def matches(self, program: str, test: str) -> bool:
        return self.program in ("*", program) and self.part_of_name in test


@dataclass(frozen=True)
class Program:
    name: str
    path: str
    package: Path

    def list_tests(self, *flags: str) -> set[str]:
        lines = read_output([self.path, "--list", *flags])
        return {line.removesuffix(": test") for line in lines if line.endswith(": test")}


@dataclass(frozen=True)
class Test:
    tier: str
    program: Program
    name: str


def read_output(line: list[str]) -> list[str]:
    return subprocess.check_output(line, cwd=ROOT, text=True).splitlines()


def read_rules() -> list[Rule]:
    rules = []
    for number, line in enumerate((ROOT / RULES).read_text().splitlines(), 1):
        words = line.partition("#")[0].split()
        if words and (len(words) < 2 or words[0] not in TIERS):
            sys.exit(f"{RULES}:{number}: expected one of {', '.join(TIERS)}, and then a program")
        if words:
            rules += [Rule(words[0], words[1], part) for part in words[2:] or [""]]
    return rules


def compile_units(title: str, flags: list[str]) -> list[dict[str, Any]]:
    """Runs cargo as a step of the report, and returns its description of each unit."""
    line = [CARGO, *flags, "--locked"]
    subprocess.run([STEP, title, *line], cwd=ROOT, check=True, stdout=sys.stderr)
    messages = map(json.loads, read_output([*line, "--quiet", "--message-format=json"]))
    return [message for message in messages if message["reason"] == "compiler-artifact"]


def compile_tests(is_quick: bool) -> list[Program]:
    if is_quick:
        units = compile_units("compiling the quick build", ["test", "--no-run", *QUICK, "--tests"])
    else:
        flags = ["test", "--no-run", *FULL, "--lib", "--test=*"]
        units = compile_units("compiling the full build", flags)
    programs = [
        Program(unit["target"]["name"], unit["executable"], Path(unit["manifest_path"]).parent)
        for unit in units
        if unit["profile"]["test"]
    ]
    if len({program.name for program in programs}) < len(programs):
        sys.exit(f"two test programs have the same name, so {RULES} is ambiguous; rename one")
    return sorted(programs, key=lambda program: program.name)


def assign_tiers(is_quick: bool = False) -> list[Test]:
    rules = read_rules()

    def choose_tier(program: str, test: str) -> str:
        return next((rule.tier for rule in rules[::-1] if rule.matches(program, test)), "second")

    tests = []
    for program in compile_tests(is_quick):
        ignored = program.list_tests("--ignored")
        if os.environ.get(OUTSIDE_FOLDER):
            ignored = {name for name in ignored if OUTSIDE_TESTS not in name}
        for name in sorted(program.list_tests()):
            tier = "ignored" if name in ignored else choose_tier(program.name, name)
            tests.append(Test(tier, program, name))
    return tests


def run_tier(tier: str) -> bool:
    # Most tests that start services wait much. Replicas do not: more of them than cores would look like jobs that hang.
    usual_threads = os.environ.get("RUST_TEST_THREADS", str(2 * CORES))
    batches: dict[tuple[Program, str], list[str]] = {}
    is_quick = tier == "first" and os.environ.get("QUORATE_BUILD") != "full"
    for test in assign_tiers(is_quick):
        if test.tier == tier:
            threads = str(CORES) if test.name.startswith("replicas::") else usual_threads
            batches.setdefault((test.program, threads), []).append(test.name)
    # As in .cargo/config.toml.
    environment = {"PROPTEST_RNG_SEED": "1", **os.environ}
    failed = []
    for (program, threads), names in batches.items():
        flags = ["--quiet", f"--test-threads={threads}", "--include-ignored", "--exact"]
        line = [program.path, *flags, *names]
        step = [STEP, f"{program.name}, {tier} tier", *line]
        if subprocess.run(step, cwd=program.package, env=environment).returncode != 0:
            failed.append(program.name)
    if failed:
        print(f"Tests failed in {', '.join(failed)}. CONTRIBUTING.md says how to run one alone.")
    return not failed


def check(demo_flags: list[str]) -> list[str]:
    tests = assign_tiers()
    flags = ["build", *FULL, "--lib", "--examples", "--bench=*"]
    compile_units("compiling the examples and benches", flags)
    findings = [
        f"{RULES}: no test of {rule.program} has `{rule.part_of_name}` in its name; correct the rule"
        for rule in read_rules()
        if not any(rule.matches(test.program.name, test.name) for test in tests)
    ]

    def list_files(title: str, flags: list[str]) -> set[str]:
        return {unit["filenames"][0] for unit in compile_units(title, ["clippy", *flags])}

    # Code can compile with all features, and fail without them.
    first = list_files("lints of the quick build", [*QUICK, "--bins", "--tests"])
    demo = list_files("counting the units of the demo", demo_flags)
    findings += [f"`make demo` compiles {file}, and `make test` does not" for file in demo - first]
    if len(first) > MAX_UNITS:
        findings.append(f"`make test` compiles {len(first)} units; MAX_UNITS allows {MAX_UNITS}")
    return findings


def main(action: str = "", *flags: str) -> int | str:
    os.environ.setdefault("CARGO_BUILD_BUILD_DIR", str(TARGET))
    # As in the Makefile.
    os.environ.setdefault("CARGO_INCREMENTAL", "0")
    if action in TIERS:
        return 0 if run_tier(action) else 1
    if action == "list":
        for test in assign_tiers():
            print(test.tier, test.program.name, test.name, sep="\t")
        return 0
    if action == "build":
        # With a test program, cargo resolves the tests' features, and so reuses their libraries.
        line = [CARGO, "build", "--locked", *FULL, "--test=commands", *flags]
        return subprocess.run(line, cwd=ROOT).returncode
    if action == "test":
        return subprocess.run([CARGO, "test", "--locked", *FULL, *flags], cwd=ROOT).returncode
    if action == "check":
        return "\n".join(check(list(flags))) or 0
    return __doc__


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        sys.exit(error.returncode)
