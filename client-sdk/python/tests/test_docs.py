"""The manual's examples, and the notebook."""

import json
import re
from pathlib import Path

import matplotlib
import pytest

from quorate_client import binary

DOCS = Path(__file__).parents[3] / "docs"
# The examples of each page continue from those of the page before it.
PAGES = {"python": ["python.md"], "guide": ["training.md", "models.md", "changes.md"]}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("page", PAGES)
def test_the_manuals_examples_run(page, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    names = {"__name__": "manual"}
    text = "".join((DOCS / file).read_text() for file in PAGES[page])
    examples = re.findall(r"^```python\n(.*?)^```", text, re.M | re.S)
    assert len(examples) > 5
    try:
        for number, code in enumerate(examples):
            exec(compile(code, f"{page}, example {number}", "exec"), names)
    finally:
        if "q" in names:
            names["q"].close()


@pytest.mark.filterwarnings("ignore")
def test_the_readmes_examples_print_what_they_promise(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    binary.run("data", "banks", "--out", "banks")
    text = (DOCS.parent / "README.md").read_text() + (DOCS / "vectors.md").read_text()
    for code in re.findall(r"^```python\n(.*?)^```", text, re.M | re.S):
        # The README's test in Rust trains the default number of trees.
        code = code.replace('target="fraud"', 'target="fraud", rounds=40')
        exec(compile(code, "README.md", "exec"), {"__name__": "readme"})
    promised = re.findall(r"^print\(.*  # (.*)$", text, re.M)
    assert len(promised) == 2
    # `train` prints a table of its own first.
    lines = capsys.readouterr().out.splitlines()
    assert any("AP joint" in line for line in lines[:-2])
    assert lines[-2:] == promised


@pytest.mark.filterwarnings("ignore")
def test_the_notebook_runs(monkeypatch):
    matplotlib.use("Agg")
    notebook = json.loads((DOCS / "examples" / "bank.ipynb").read_text())
    monkeypatch.chdir(DOCS / "examples")
    names = {"__name__": "notebook"}
    for number, cell in enumerate(notebook["cells"]):
        if cell["cell_type"] == "code":
            exec(compile("".join(cell["source"]), f"bank.ipynb, cell {number}", "exec"), names)
