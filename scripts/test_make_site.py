"""Builds the sources of the site. Only `make docs` runs mdBook, which takes minutes to install."""

import re

import make_site
import pytest


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    make_site.write_sources(folder)
    return folder


def list_files(folder):
    return {file.relative_to(folder) for file in folder.rglob("*") if file.is_file()}


def test_the_site_has_every_example(source):
    examples = list_files(make_site.ROOT / "docs/examples")
    written = {file for file in examples if "__pycache__" not in file.parts}
    assert list_files(source / "docs/examples") == written


def test_every_link_leads_to_a_file_of_the_site(source):
    broken = []
    for page in source.rglob("*.md"):
        prose = re.sub(r"^```.*?^```", "", page.read_text(), flags=re.M | re.S)
        for target in re.findall(r"\]\(([^)#:\s]+)(?:#[^)]*)?\)", prose):
            if not (page.parent / target).is_file():
                broken.append(f"{page.relative_to(source)}: {target}")
    assert broken == []


def test_the_contents_list_the_python_api(source):
    assert f"({make_site.API_PAGE})" in (source / "SUMMARY.md").read_text()
    assert "### `Party`" in (source / make_site.API_PAGE).read_text()
