#!/usr/bin/env python3
"""Builds and runs the tests in Rust by tier. tests/tiers.txt assigns each test to one.

usage: tiers.py first | second | weekly    run a tier
       tiers.py list                       print the tier, program and name of every test
       tiers.py build FLAGS...             cargo build with all features, into target/full
       tiers.py check DEMO_FLAGS...        build all targets, and check the rules and the first tier's size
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
#: The slowest libraries that have no feature of the second tier, which must therefore reuse them.
SHARED_LIBRARIES = ("quorate_crypto", "quorate_protocols", "quorate_kernels")

#: The build of `make demo`, `make test` and `cargo quick`.
QUICK = ["--no-default-features"]
#: The packages whose tests depend on features. This build reuses the other's units, but does not replace its programs.
FULL = [
    *(f"-pquorate-{name}" for name in ("models", "runtime", "authority", "aggregator")),
    *(f"-pquorate-{name}" for name in ("commands", "demo", "server", "python")),
    *(f"-pquorate-{name}" for name in ("tests", "oracles", "benches")),
    "--features=quorate-python/test-switches",
    f"--target-dir={TARGET / 'full'}",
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


def compile_tests(title: str, flags: list[str]) -> dict[str, Program]:
    units = compile_units(title, ["test", "--no-run", *flags])
    programs = [
        Program(unit["target"]["name"], unit["executable"], Path(unit["manifest_path"]).parent)
        for unit in units
        if unit["profile"]["test"]
    ]
    if len({program.name for program in programs}) < len(programs):
        sys.exit(f"two test programs have the same name, so {RULES} is ambiguous; rename one")
    return {program.name: program for program in programs}


def compile_other_tests(quick: dict[str, Program]) -> dict[str, Program]:
    """Returns every test program, from the build with all features if it depends on them or is not `quick`."""
    (metadata,) = read_output([CARGO, "metadata", "--no-deps", "--format-version=1"])
    targets = (one for package in json.loads(metadata)["packages"] for one in package["targets"])
    missing = {target["name"] for target in targets if target["kind"] == ["test"]} - quick.keys()
    # With `program`, cargo builds the `quorate-authority` that the image and the chart need.
    named = [f"--test={name}" for name in sorted({"commands", "program", *missing})]
    return quick | compile_tests("compiling with all features", [*FULL, "--lib", *named])


def assign_tiers(only_first: bool) -> list[Test]:
    """Returns each test once. A test that the first build lacks cannot be in the first tier."""
    rules = read_rules()

    def choose_tier(program: str, test: str) -> str:
        return next((rule.tier for rule in rules[::-1] if rule.matches(program, test)), "second")

    tests = {}
    quick = compile_tests("compiling the first tier", [*QUICK, "--tests"])
    for program in quick.values():
        for name in program.list_tests() - program.list_tests("--ignored"):
            if choose_tier(program.name, name) == "first":
                tests[program.name, name] = Test("first", program, name)
    for program in [] if only_first else compile_other_tests(quick).values():
        ignored = program.list_tests("--ignored")
        for name in program.list_tests():
            tier = "ignored" if name in ignored else choose_tier(program.name, name)
            test = Test("second" if tier == "first" else tier, program, name)
            tests.setdefault((program.name, name), test)
    return [tests[key] for key in sorted(tests)]


def run_tier(tier: str) -> bool:
    # Most tests that start services wait much. Replicas do not: more of them than cores would look like jobs that hang.
    usual_threads = os.environ.get("RUST_TEST_THREADS", str(2 * CORES))
    batches: dict[tuple[Program, str], list[str]] = {}
    for test in assign_tiers(only_first=tier == "first"):
        if test.tier == tier:
            threads = str(CORES) if test.name.startswith("replicas::") else usual_threads
            batches.setdefault((test.program, threads), []).append(test.name)
    # As in .cargo/config.toml.
    environment = {"PROPTEST_RNG_SEED": "1", **os.environ}
    failed = []
    for (program, threads), names in batches.items():
        line = [program.path, "--quiet", f"--test-threads={threads}", "--exact", *names]
        step = [STEP, f"{program.name}, {tier} tier", *line]
        if subprocess.run(step, cwd=program.package, env=environment).returncode != 0:
            failed.append(program.name)
    if failed:
        print(f"Tests failed in {', '.join(failed)}. CONTRIBUTING.md says how to run one alone.")
    return not failed


def check(demo_flags: list[str]) -> list[str]:
    tests = assign_tiers(only_first=False)
    compile_units("compiling the examples", ["build", *QUICK, "--examples"])
    compile_units("compiling the benches", ["build", *FULL, "--lib", "--bench=*"])
    findings = [
        f"{RULES}: no test of {rule.program} has `{rule.part_of_name}` in its name; correct the rule"
        for rule in read_rules()
        if not any(rule.matches(test.program.name, test.name) for test in tests)
    ]

    def list_files(title: str, flags: list[str]) -> set[str]:
        return {unit["filenames"][0] for unit in compile_units(title, ["build", *flags])}

    first = list_files("counting the units of the first tier", [*QUICK, "--tests"])
    demo = list_files("counting the units of the demo", demo_flags)
    findings += [f"`make demo` compiles {file}, and `make test` does not" for file in demo - first]
    full = list_files("counting the units of the second tier", [*FULL, "--test=commands"])
    for library in SHARED_LIBRARIES:
        if not any(f"/lib{library}-" in file for file in first & full):
            findings.append(
                f"both tiers compile {library}; compare their `cargo tree -f '{{p}} {{f}}'`, "
                "and add the missing features to tests/Cargo.toml"
            )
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
        for test in assign_tiers(only_first=False):
            print(test.tier, test.program.name, test.name, sep="\t")
        return 0
    if action == "build":
        # With a test program, cargo resolves the tests' features, and so reuses their libraries.
        line = [CARGO, "build", "--locked", *FULL, "--test=commands", *flags]
        return subprocess.run(line, cwd=ROOT).returncode
    if action == "check":
        return "\n".join(check(list(flags))) or 0
    return __doc__


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        sys.exit(error.returncode)
