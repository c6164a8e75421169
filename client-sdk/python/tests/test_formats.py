"""The same table in every kind of file that can hold it is the same to a job."""

import csv
import datetime as dt
import json
import random
import shutil
import subprocess
import tomllib
import warnings

import openpyxl
import pandas as pd
import polars as pl
import pytest
import xlsxwriter
import xlwt
from odf.opendocument import OpenDocumentSpreadsheet
from odf.table import Table, TableCell, TableRow
from odf.text import P
from pyxlsbwriter import XlsbWriter

import quorate_client as quorate
from quorate_client import _core, binary

ROWS = 240
DAYS = "yyyy-mm-dd"
TIMES = "yyyy-mm-dd hh:mm:ss"


def columns():
    """Ten tables: the name of each column, its values, and how spreadsheets show them."""
    rng = random.Random(7)
    day = dt.date(2023, 1, 1)

    def column(value, style=None):
        return [value() for _ in range(ROWS)], style

    def gaps(value, style=None):
        return [value() if row % 9 else None for row in range(ROWS)], style

    def amount():
        return round(rng.lognormvariate(4, 1.5), 2)

    def moment():
        return dt.datetime(2024, 3, 1) + dt.timedelta(minutes=rng.randrange(500_000))

    return {
        "payments": {
            "amount": column(amount),
            "fee": column(lambda: rng.randrange(9)),
            "country": column(lambda: rng.choice(["de", "fr", "it"])),
        },
        "rates": {
            "rate": column(lambda: rng.randrange(1, 99) / 1000, "0.0%"),
            "share": column(lambda: rng.randrange(100) / 100, "0%"),
        },
        "days": {
            "opened": column(lambda: day + dt.timedelta(rng.randrange(900)), DAYS),
            "closed": gaps(lambda: day + dt.timedelta(rng.randrange(900)), DAYS),
            "amount": column(amount),
        },
        "times": {"paid": column(moment, TIMES), "amount": column(amount)},
        "answers": {
            "owner": column(lambda: rng.random() < 0.6),
            "abroad": gaps(lambda: rng.random() < 0.3),
        },
        "texts": {
            "branch": column(lambda: rng.choice(["Köln, Süd", 'the "old" one', "Łódź", "東京"])),
            "note": gaps(lambda: rng.choice(["a;b", "1 of 2", "no"])),
        },
        "gaps": {"income": gaps(amount), "grade": gaps(lambda: rng.choice("ABC"))},
        "codes": {
            "month": column(lambda: 202400 + rng.randrange(1, 13)),
            "year": column(lambda: rng.randrange(1990, 2026)),
            "branch": column(lambda: f"{rng.randrange(5):05}"),
        },
        "money": {
            "balance": column(lambda: round(rng.gauss(0, 9000), 2), '#,##0.00 "€"'),
            "limit": column(lambda: 500 * rng.randrange(1, 60), "#,##0"),
        },
        "sizes": {
            "large": column(lambda: rng.randrange(2**40)),
            "small": column(lambda: rng.random() * 1e-6),
            "negative": column(lambda: -rng.randrange(1, 500)),
        },
    }


def is_share(style):
    return bool(style) and "%" in style


def text(value, style, comma=False):
    """What a cell shows."""
    if value is None:
        return ""
    if isinstance(value, bool):
        return "TRUE" if value else "FALSE"
    if isinstance(value, dt.datetime):
        return f"{value:%d.%m.%Y %H:%M:%S}" if comma else f"{value:%Y-%m-%d %H:%M:%S}"
    if isinstance(value, dt.date):
        return f"{value:%d.%m.%Y}" if comma else f"{value:%Y-%m-%d}"
    if isinstance(value, str):
        return value
    shown = f"{round(value * 100, 9):g}%" if is_share(style) else repr(value)
    return shown.replace(".", ",") if comma else shown


def by_text(comma):
    def save(path, names, rows, styles):
        cells = [[text(*cell, comma) for cell in zip(row, styles, strict=True)] for row in rows]
        with open(path, "w", newline="", encoding="utf-8-sig" if comma else "utf-8") as file:
            csv.writer(file, delimiter=";" if comma else ",").writerows([names, *cells])

    return save


def by_openpyxl(path, names, rows, styles):
    book = openpyxl.Workbook()
    book.active.append(names)
    for row in rows:
        book.active.append(row)
    for column, style in enumerate(styles, 1):
        for row in range(2, ROWS + 2):
            book.active.cell(row, column).number_format = style or "General"
    book.save(path)


def by_xlsxwriter(path, names, rows, styles):
    with xlsxwriter.Workbook(path) as book:
        sheet = book.add_worksheet()
        sheet.write_row(0, 0, names)
        styles = [book.add_format({"num_format": style} if style else {}) for style in styles]
        for number, row in enumerate(rows, 1):
            for column, (value, style) in enumerate(zip(row, styles, strict=True)):
                sheet.write(number, column, value, style)


def by_xlwt(path, names, rows, styles):
    book = xlwt.Workbook(encoding="utf-8")
    sheet = book.add_sheet("rows")
    styles = [xlwt.easyxf(num_format_str=style or "General") for style in styles]
    for number, row in enumerate([names, *rows]):
        for column, (value, style) in enumerate(zip(row, styles, strict=True)):
            sheet.write(number, column, value, style if number else xlwt.Style.default_style)
    book.save(path)


def by_xlsb(path, names, rows, styles):
    if any(map(is_share, styles)):
        pytest.skip("this library writes no percentages")
    with XlsbWriter(str(path)) as book:
        book.add_sheet("rows")
        book.write_sheet([names, *rows])


def by_odf(path, names, rows, styles):
    def cell(value, style):
        shown = text(value, style)
        if value is None:
            return TableCell()
        if isinstance(value, bool):
            made = TableCell(valuetype="boolean", booleanvalue=str(value).lower())
        elif isinstance(value, dt.date):
            made = TableCell(valuetype="date", datevalue=value.isoformat())
        elif isinstance(value, str):
            made = TableCell(valuetype="string")
        else:
            kind = "percentage" if is_share(style) else "float"
            made = TableCell(valuetype=kind, value=repr(value))
        made.addElement(P(text=shown))
        return made

    book = OpenDocumentSpreadsheet()
    sheet = Table(name="rows")
    for row in [names, *rows]:
        line = TableRow()
        for value, style in zip(row, styles, strict=True):
            line.addElement(cell(value, style))
        sheet.addElement(line)
    book.spreadsheet.addElement(sheet)
    book.save(path)


def by_parquet(path, names, rows, styles):
    if any(map(is_share, styles)):
        pytest.skip("Parquet has no percentages")
    pd.DataFrame(rows, columns=names).convert_dtypes().to_parquet(path, index=False)


def by_libreoffice(path, names, rows, styles):
    program = shutil.which("soffice") or shutil.which("libreoffice")
    if program is None:
        pytest.skip("LibreOffice is not at hand")
    source = path.with_suffix(".xlsx")
    by_openpyxl(source, names, rows, styles)
    line = [program, "--headless", "--convert-to", path.suffix[1:], "--outdir", path.parent, source]
    subprocess.run(line, check=True, capture_output=True, timeout=300)


SAVED = {
    "comma.csv": by_text(comma=True),
    "openpyxl.xlsx": by_openpyxl,
    "xlsxwriter.xlsx": by_xlsxwriter,
    "xlwt.xls": by_xlwt,
    "binary.xlsb": by_xlsb,
    "odfpy.ods": by_odf,
    "rows.parquet": by_parquet,
    "office.ods": by_libreoffice,
    "office.xls": by_libreoffice,
}


def run(*arguments):
    done = subprocess.run([binary.path(), *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def schema(path):
    return tomllib.loads(run("schema", "infer", "--exact", str(path), "--target", "late"))


def without_formats(inferred):
    return {key: value for key, value in inferred.items() if key not in ("decimal", "dates")}


def model_hash(path, fields, days):
    """The hash of a model that is trained on a file, with `days` as numbers."""
    measure = {"of": "days", "offset": 19_000.0, "scale_log2": 12, "missing": "marked"}
    more = [{"name": name, "kind": {"measure": measure}} for name in days]
    fields = fields | {"columns": fields["columns"] + more}
    job = json.loads(_core.training(json.dumps(fields), "logistic", 3))
    folder = path.parent
    sets = [{"round": number, "attempt": 0, "members": ["bank"]} for number in range(4)]
    (folder / "sets.json").write_text(json.dumps(sets))
    config = {
        "job": [0] * 32,
        "workload": {"train": job["train"]},
        "code": {"frac_bits": job["frac_bits"], "clip": job["clip"]},
        "frozen": "sets.json",
        "parties": [{"name": "bank", "data": path.name}],
    }
    (folder / "plain.json").write_text(json.dumps(config))
    return run("plain", "--config", str(folder / "plain.json"))


@pytest.mark.parametrize("name", columns())
@pytest.mark.parametrize("saved", SAVED)
def test_a_table_is_the_same_in_every_file(tmp_path, name, saved):
    if (saved, name) == ("office.ods", "answers"):
        pytest.skip("LibreOffice stores the truths of this workbook as the numbers 1 and 0")
    table = columns()[name]
    rng = random.Random(3)
    table["late"] = ([rng.choice(["no", "yes"]) for _ in range(ROWS)], None)
    names = list(table)
    rows = [list(row) for row in zip(*(values for values, _ in table.values()), strict=True)]
    styles = [style for _, style in table.values()]
    plain = tmp_path / "rows.csv"
    by_text(comma=False)(plain, names, rows, styles)
    expected = without_formats(schema(plain))
    other = tmp_path / saved
    SAVED[saved](other, names, rows, styles)
    assert without_formats(schema(other)) == expected
    days = [name for name, (_, style) in table.items() if style in (DAYS, TIMES)]
    assert model_hash(other, expected, days) == model_hash(plain, expected, days)


@pytest.mark.parametrize("name", columns())
def test_a_table_is_the_same_in_every_frame(tmp_path, name):
    table = columns()[name]
    if any(is_share(style) for _, style in table.values()):
        pytest.skip("frames have no percentages")
    table["late"] = (["no", "yes"] * (ROWS // 2), None)
    names = list(table)
    rows = [list(row) for row in zip(*(values for values, _ in table.values()), strict=True)]
    by_text(comma=False)(tmp_path / "rows.csv", names, rows, [None] * len(names))
    expected = schema(tmp_path / "rows.csv")
    frames = [pd.DataFrame(rows, columns=names), pl.DataFrame(rows, schema=names, orient="row")]
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UserWarning)
        assert [quorate.Schema.infer(frame, "late", exact=True).fields for frame in frames] == [
            expected
        ] * 2
