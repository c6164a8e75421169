"""Fails if the sources have a kind of stored record or machine without a fixture or a fate in a restore."""

import re
import sqlite3
import sys
import tarfile
import tempfile
import tomllib
from contextlib import closing
from pathlib import Path

FOLDER = Path(__file__).parent
CRATES = [
    "protocols",
    "runtime",
    "client-sdk",
    "server/service",
    "server/authority",
    "server/aggregator",
    "cli",
]
# The kinds that need no fixture or cannot have one, by the reason.
EXEMPT = {
    "is never stored": ["search-terms", "tag-key-id"],
    "was written only by or with versions that left no such fixture": [
        "counted-with",
        "table-agreed",
        "table-rows",
    ],
    "needs a key of more than a megabyte, whose bytes it only repeats": ["released-key-chunk"],
}
# The kinds that earlier stores have, and that nothing reads.
UNREAD = {"tagged-job"}

CONSTANT = re.compile(r'((?:///.*\n)*)(pub)?.*const (\w+): &str = "([a-z-]+)";')
DESCRIBES_KIND = re.compile(r"/// (At an aggregator: k|K)inds? of .*(record|machine)")
WRITE = re.compile(
    r'(?:\.(?:(?:put|insert_new|swap|first)_record|put_machine)|\bdriver)\(\s*(?:\w+::)*([A-Z_]+|"[a-z-]+")[,)]'
)


def read_sources(crate: str) -> list[str]:
    """Returns the text of each file of a crate, without its tests."""
    source = FOLDER.parents[2] / crate / "src"
    files = [file for file in source.rglob("*.rs") if "test" not in str(file.relative_to(source))]
    return [re.split(r"#\[cfg\(.*test.*\nmod \w+ \{", file.read_text())[0] for file in files]


def list_declared_kinds(crates: list[str]) -> set[str]:
    """Returns the constants that their name or comment calls a kind, or that a write uses as one."""
    texts = [text for crate in crates for text in read_sources(crate)]
    constants = [CONSTANT.findall(text) for text in texts]
    public = [
        (name, value) for here in constants for _, is_public, name, value in here if is_public
    ]
    kinds = set()
    for text, here in zip(texts, constants, strict=True):
        for comment, _, name, value in here:
            if name.endswith("KIND") or DESCRIBES_KIND.match(comment):
                kinds.add(value)
        for used in WRITE.findall(text):
            if used.startswith('"'):
                kinds.add(used.strip('"'))
            local = {value for *_, name, value in here if name == used}
            kinds |= local or {value for name, value in public if name == used}
    return kinds


def list_stored_kinds(store: Path) -> set[str]:
    with closing(sqlite3.connect(store, timeout=0)) as database:
        rows = database.execute("SELECT kind FROM records UNION SELECT kind FROM machines")
        return {kind for (kind,) in rows}


def list_fixture_kinds(fixture: Path) -> set[str]:
    kinds = set()
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as archive:
        for file in archive:
            if re.search(r"(store\.sqlite(-wal)?|\.sql)$", file.name):
                archive.extract(file, folder)
        for store in Path(folder).rglob("store.sqlite"):
            kinds |= list_stored_kinds(store)
        for dump in Path(folder).rglob("*.sql"):
            insert = r"^INSERT INTO public\.(?:records|machines) VALUES \('([a-z-]+)'"
            kinds |= set(re.findall(insert, dump.read_text(), re.MULTILINE))
    return kinds


def main() -> None:
    declared = list_declared_kinds(CRATES)
    restored = list_declared_kinds([crate for crate in CRATES if crate != "server/authority"])
    fates = tomllib.loads((FOLDER / "restored.toml").read_text()).values()
    judged = {kind for table in fates for kinds in table.values() for kind in kinds}
    stored = set().union(*map(list_fixture_kinds, FOLDER.glob("*.tar.gz"))) - UNREAD
    exempt = {kind for kinds in EXEMPT.values() for kind in kinds}
    print(f"{len(declared)} kinds, of which {len(declared & stored)} have a fixture")
    faults = {
        "no fixture has these kinds": declared - stored - exempt,
        "the sources no longer declare these kinds": (stored | exempt | judged) - declared,
        "restored.toml does not say whether these kinds survive": restored - judged,
        "these kinds have a fixture, and need no exemption": stored & exempt,
    }
    lines = [f"{fault}: {', '.join(sorted(kinds))}" for fault, kinds in faults.items() if kinds]
    sys.exit("\n".join(lines) or None)


if __name__ == "__main__":
    main()
