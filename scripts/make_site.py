"""Builds the manual as a site with search, and checks its links. Run it with `make docs`.

The site has the files that the Debian package installs as documentation.
"""

import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from html.parser import HTMLParser
from itertools import takewhile
from pathlib import Path
from urllib.parse import unquote, urlsplit

import griffe

ROOT = Path(__file__).resolve().parent.parent
PACKAGE_DOCS = "usr/share/doc/quorate/"
API_PAGE = "docs/python-api.md"
API_INTRODUCTION = """# Python API

[Python](python.md) has examples. Job classes that are missing here take the keys of their table in the
[job reference](job-reference.md).
"""
API_MODULES = [
    "quorate_client",
    "quorate_client.sklearn",
    "quorate_client.torch",
    "quorate_client.flower",
]


def copy_pages(source: Path) -> None:
    """Copies the documentation of the Debian package, and the table of contents with the Python API in it."""
    manifest = tomllib.loads((ROOT / "server/Cargo.toml").read_text())
    for pattern, folder, _ in manifest["package"]["metadata"]["deb"]["assets"]:
        if folder.startswith(PACKAGE_DOCS) and not pattern.startswith("target/"):
            target = source / folder.removeprefix(PACKAGE_DOCS)
            target.mkdir(parents=True, exist_ok=True)
            for file in filter(Path.is_file, (ROOT / "server").glob(pattern)):
                shutil.copy(file, target)
    contents = (
        (ROOT / "docs/SUMMARY.md").read_text().replace("](", "](docs/").replace("docs/../", "")
    )
    entry = "(docs/job-reference.md)\n"
    (source / "SUMMARY.md").write_text(
        contents.replace(entry, f"{entry}- [Python API]({API_PAGE})\n")
    )


def format_signature(name: str, function: griffe.Function | griffe.Alias) -> str:
    """Returns a code block with a function's signature, with one parameter per line if it is long."""
    kind = griffe.ParameterKind
    parts: list[str] = []
    for one in function.parameters:
        stars = {kind.var_positional: "*", kind.var_keyword: "**"}.get(one.kind, "")
        if one.kind is kind.keyword_only and not any(part.startswith("*") for part in parts):
            parts.append("*")
        annotation = f": {one.annotation}" if one.annotation else ""
        default = f" = {one.default}" if one.default and not stars else ""
        if one.name not in ("self", "cls"):
            parts.append(f"{stars}{one.name}{annotation}{default}")
    inside = ", ".join(parts)
    if len(inside) > 60:
        inside = "".join(f"\n    {part}," for part in parts) + "\n"
    returns = f" -> {function.returns}" if function.returns and function.name != "__init__" else ""
    return f"```python\n{name}({inside}){returns}\n```"


def format_docstring(item: griffe.Object | griffe.Alias) -> Iterator[str]:
    """Yields the paragraphs of a docstring in Google's style."""
    for section in item.docstring.parse("google", warnings=False) if item.docstring else []:
        if isinstance(section.value, list):
            yield f"{section.kind.value.capitalize()}:"
            for one in section.value:
                name = getattr(one, "name", "") or one.annotation
                yield f"- `{name}`: {' '.join(one.description.split())}"
        else:
            yield getattr(section.value, "description", section.value)


def read_comment(item: griffe.Object | griffe.Alias) -> str:
    """Returns the `#:` comment that documents an attribute."""
    before = (
        item.lines_collection[item.filepath][: item.lineno - 1]
        if item.is_attribute and item.lineno
        else []
    )
    comment = takewhile(lambda line: line.startswith("#:"), map(str.strip, reversed(before)))
    return " ".join(line[2:].strip() for line in reversed(list(comment)))


def describe(name: str, item: griffe.Object | griffe.Alias, level: int) -> Iterator[str]:
    """Yields the section of a class, function or attribute."""
    yield f"{'#' * level} `{name}`"
    members = item.members if item.is_class else {}
    if item.is_function or "__init__" in members:
        yield format_signature(name, members.get("__init__", item))
    elif item.is_attribute and item.annotation:
        yield f"```python\n{name}: {item.annotation}\n```"
    yield read_comment(item)
    yield from format_docstring(item)
    if "__init__" in members:
        yield from format_docstring(members["__init__"])
    for member in members.values():
        if (member.docstring or read_comment(member)) and not member.name.startswith("_"):
            yield from describe(f"{name}.{member.name}", member, level + 1)


def describe_api() -> Iterator[str]:
    """Yields the page of the Python API. It reads the sources, so the package need not be compiled."""
    yield API_INTRODUCTION
    loader = griffe.GriffeLoader(
        search_paths=[ROOT / "client-sdk/python/python"], allow_inspection=False
    )
    loader.load("quorate_client")
    for path in API_MODULES:
        module = loader.modules_collection[path]
        yield f"## `{path}`"
        yield from format_docstring(module)
        for name, item in sorted(module.members.items()):
            is_public = name in module.exports if module.exports else item.is_public
            # The function `local` hides the module of that name.
            if is_public and item.is_module:
                item = item.members.get(name, item)
            if is_public and (item.is_class or item.is_function):
                yield from describe(name, item, 3)


class Page(HTMLParser):
    """The anchors and the links of an HTML file."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.links: list[str] = []
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.update(value for name, value in attrs if value and name == "id")
        self.links.extend(value for name, value in attrs if value and name in ("href", "src"))


def find_broken_links(site: Path) -> Iterator[str]:
    """Yields the links within the site that lead to no file or to no anchor."""
    pages = {file: Page(file) for file in site.rglob("*.html") if file.name != "404.html"}
    for file, page in pages.items():
        for link in page.links:
            url = urlsplit(link)
            target = (file.parent / unquote(url.path)).resolve() if url.path else file
            has_anchor = target not in pages or unquote(url.fragment) in pages[target].anchors
            if not url.scheme and not (target.is_file() and has_anchor):
                yield f"{file.relative_to(site)}: {link}"


def write_sources(source: Path) -> None:
    copy_pages(source)
    (source / API_PAGE).write_text("\n\n".join(describe_api()) + "\n")


def main(book: Path) -> None:
    shutil.rmtree(book, ignore_errors=True)
    write_sources(book / "src")
    shutil.copy(ROOT / "docs/book.toml", book)
    subprocess.run(["mdbook-mermaid", "install", book], check=True)
    subprocess.run(["mdbook", "build", book], check=True)
    if broken := list(find_broken_links(book / "book")):
        sys.exit(
            "broken links; correct them, or add their targets to the assets in server/Cargo.toml:\n"
            + "\n".join(broken)
        )
    print(book / "book/index.html")


if __name__ == "__main__":
    main(ROOT / "target/site")
