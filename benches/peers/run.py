"""Quorate beside other systems: the mean of five parties' float32 vectors, all measured in one run.

    make bench-peers [PEERS_ARGS='--dims 100000,1000000 --systems fedavg,secagg,quorate-pad']

Writes peers.json and peers.html to --out, and prints a table. Times are of this machine; read the ratios.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass
from html import escape
from pathlib import Path

import numpy as np
from services import Services

HERE = Path(__file__).parent
PARTIES = 5
#: Schemes of Quorate, the most values that each is measured with, and its part of the job file.
SCHEMES = {
    "quorate-pad": (10**9, "modulus_bits = 32\nfrac_bits = 22\nclip = 8.0\n"),
    "quorate-pad-64": (10**9, ""),
    "quorate-rlwe": (10**9, 'scheme = "rlwe"\nmodulus_bits = 32\nfrac_bits = 22\nclip = 8.0\n'),
    "quorate-secagg-plus": (
        10**9,
        'scheme = "secagg-plus"\nmodulus_bits = 32\nfrac_bits = 22\nclip = 8.0\n',
    ),
    "quorate-ddh-mcfe": (10**4, 'scheme = "ddh-mcfe"\nmodulus_bits = 32\nfrac_bits = 12\nclip = 8.0\n'),
    "quorate-elgamal": (10**3, 'scheme = "elgamal"\nmodulus_bits = 32\nfrac_bits = 8\nclip = 8.0\n'),
    "quorate-paillier": (10**4, 'scheme = "paillier"\nmodulus_bits = 32\nfrac_bits = 20\nclip = 8.0\n'),
}
NAMES = {
    "fedavg": "Flower, plain averaging",
    "secagg": "Flower, SecAgg+",
    "secagg-bare": "the same without messages",
    "ckks": "TenSEAL, CKKS",
    "paillier": "python-paillier (40 values, scaled up)",
    **{name: name.replace("quorate-", "Quorate, ") for name in SCHEMES},
}
JOB = """title = "peers"
max_parties = {parties}
round_timeout_seconds = 1800
{settings}
[average]
dim = {dim}
max_rows = 1
"""


@dataclass
class Found:
    """One system at one length."""

    system: str
    dim: int
    cpu: float
    wall: float
    bytes: float
    party_peak: int
    service_peak: int
    error: float


def quorate(binary: Path, system: str, vectors: np.ndarray, folder: Path) -> Found:
    """One round through real services; parties are processes that begin and end with it."""
    dim = vectors.shape[1]
    files = []
    for number, vector in enumerate(vectors):
        files.append(folder / f"{number}.npy")
        np.save(files[-1], vector)
    job = JOB.format(parties=PARTIES, settings=SCHEMES[system][1], dim=dim)
    mean = folder / "mean.npy"
    with Services(binary, folder) as services:
        run = services.run_job(job, files, ["--model", str(mean)])
        report = services.read(f"/v1/jobs/{run.job}/report")
    moved = sum(row["bytes_up"] + row["bytes_down"] for row in report)
    peak = max(run.roles[role].peak for role in ("authority", "aggregator"))
    error = float(np.abs(np.load(mean) - vectors.mean(0)).max())
    return Found(system, dim, run.cpu, run.wall, moved, run.roles["party"].peak, peak, error)


def other(system: str, vectors: np.ndarray, source: Path, folder: Path) -> Found:
    """One of the other systems, in a process of its own."""
    dim, out = vectors.shape[1], folder / "mean.npy"
    line = [sys.executable, str(HERE / "others.py"), system, str(dim), str(source), str(out)]
    done = subprocess.run(line, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{system}: {done.stderr[-2000:]}")
    found = json.loads(done.stdout.splitlines()[-1])
    mean = np.load(out)
    error = float(np.abs(mean - vectors[:, : len(mean)].mean(0)).max())
    peak = int(found["peak"])
    return Found(system, dim, found["cpu"], found["wall"], found["bytes"], peak, peak, error)


def table(all_found: list[Found]) -> str:
    """The figures as Markdown, CPU also in parts of SecAgg+'s."""
    lines = [
        (
            "| values | system | CPU of all roles | of SecAgg+ | wall | MB moved | party, bytes a value | "
            "services, MB | largest error |"
        ),
        "|---|---|---|---|---|---|---|---|---|",
    ]
    base = {one.dim: one.cpu for one in all_found if one.system == "secagg"}
    for one in all_found:
        ratio = f"{one.cpu / base[one.dim]:.2f}" if one.dim in base else ""
        inside = one.system.startswith("quorate")
        party = f"{one.party_peak / one.dim:.0f}" if inside else ""
        service = f"{one.service_peak / 1e6:.0f}" if inside else ""
        lines.append(
            f"| {one.dim:,} | {NAMES[one.system]} | {one.cpu:.2f} s | {ratio} | {one.wall:.2f} s | "
            f"{one.bytes / 1e6:.0f} | {party} | {service} | {one.error:.1e} |"
        )
    return "\n".join(lines)


def plot(all_found: list[Found], what: str, title: str) -> str:
    """A log-log plot as SVG."""
    width, height, left, bottom = 460, 300, 60, 40
    points = {(one.system, one.dim): float(getattr(one, what)) for one in all_found}
    dims = sorted({dim for _, dim in points})
    values = [value for value in points.values() if value > 0] or [1.0]
    low, high = math.floor(math.log10(min(values))), math.ceil(math.log10(max(values)))
    first, last = math.log10(dims[0]), math.log10(dims[-1])

    def x(dim: int) -> float:
        return left + (width - left - 10) * (math.log10(dim) - first) / max(last - first, 1e-9)

    def y(value: float) -> float:
        return 20 + (height - bottom - 20) * (high - math.log10(value)) / max(high - low, 1)

    parts = [f'<svg viewBox="0 0 {width} {height}" role="img" aria-label="{escape(title)}">']
    for power in range(low, high + 1):
        at = y(10.0**power)
        parts.append(
            f'<line x1="{left}" x2="{width - 10}" y1="{at:.0f}" y2="{at:.0f}" class="grid"/>'
        )
        parts.append(f'<text x="{left - 6}" y="{at + 4:.0f}" text-anchor="end">1e{power}</text>')
    for dim in dims:
        at = height - bottom + 18
        parts.append(f'<text x="{x(dim):.0f}" y="{at}" text-anchor="middle">{dim:.0e}</text>')
    for number, system in enumerate(dict.fromkeys(system for system, _ in points)):
        own = [(x(dim), y(points[system, dim])) for dim in dims if points.get((system, dim), 0) > 0]
        colour = f"hsl({number * 47 % 360} 65% 42%)"
        path = " ".join(f"{a:.1f},{b:.1f}" for a, b in own)
        parts.append(f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2"/>')
        for a, b in own:
            name = escape(NAMES[system])
            parts.append(
                f'<circle cx="{a:.1f}" cy="{b:.1f}" r="4" fill="{colour}"><title>{name}</title></circle>'
            )
    return f"<figure><figcaption>{escape(title)}</figcaption>{''.join(parts)}</svg></figure>"


def page(all_found: list[Found]) -> str:
    """A page that needs nothing else."""
    plots = [
        plot(all_found, "cpu", "CPU seconds of all roles, by values"),
        plot(all_found, "wall", "Seconds until every party has the mean"),
        plot(all_found, "bytes", "Bytes moved"),
        plot(all_found, "party_peak", "Most memory of a party's process, bytes"),
    ]
    systems = dict.fromkeys(one.system for one in all_found)
    legend = "".join(
        f'<li style="color:hsl({n * 47 % 360} 65% 42%)">{escape(NAMES[s])}</li>'
        for n, s in enumerate(systems)
    )
    rows = table(all_found).splitlines()
    cells = [[escape(cell.strip()) for cell in row.strip("|").split("|")] for row in rows]
    head = "".join(f"<th>{cell}</th>" for cell in cells[0])
    body = "".join(f"<tr>{''.join(f'<td>{c}</td>' for c in row)}</tr>" for row in cells[2:])
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>Quorate beside other systems</title>
<style>body{{font:15px system-ui;margin:2rem auto;max-width:1000px;padding:0 1rem}}
figure{{display:inline-block;width:460px;max-width:100%;margin:0 .5rem 1rem 0}}.grid{{stroke:#8884}}
svg text{{font-size:11px;fill:currentColor}}td,th{{padding:.2rem .6rem;text-align:right}}
table{{border-collapse:collapse;display:block;overflow-x:auto}}tr{{border-bottom:1px solid #8884}}</style>
<h1>The mean of five parties' vectors</h1>
<p>Measured in one run on one machine with {os.cpu_count()} processors. The other systems run both sides in one
process, and send their messages over loopback.</p>
<ul>{legend}</ul>{"".join(plots)}<table><tr>{head}</tr>{body}</table></html>
"""


def main() -> int:
    """Measures, prints a table, writes the files."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--dims", default="100000,1000000,10000000")
    parser.add_argument("--systems", default=",".join(NAMES))
    parser.add_argument("--out", type=Path, default=Path("target/peers"))
    args = parser.parse_args()
    dims = [int(float(dim)) for dim in args.dims.split(",")]
    args.out.mkdir(parents=True, exist_ok=True)
    all_found: list[Found] = []
    random = np.random.default_rng(1)
    with tempfile.TemporaryDirectory() as name:
        source = Path(name) / "vectors.npy"
        for dim in dims:
            vectors = np.clip(random.standard_normal((PARTIES, dim), np.float32), -7, 7)
            np.save(source, vectors)
            for system in args.systems.split(","):
                with tempfile.TemporaryDirectory(dir=name) as inner:
                    folder = Path(inner)
                    if system not in SCHEMES:
                        all_found.append(other(system, vectors, source, folder))
                    else:
                        part = vectors[:, : SCHEMES[system][0]]
                        if part.shape[1] < dim and dim > dims[0]:
                            continue
                        all_found.append(quorate(args.binary.resolve(), system, part, folder))
                print(table(all_found[-1:]).splitlines()[-1], file=sys.stderr)
    (args.out / "peers.json").write_text(json.dumps([asdict(one) for one in all_found], indent=1))
    (args.out / "peers.html").write_text(page(all_found))
    print(table(all_found))
    print(f"\n{args.out / 'peers.html'} has the plots")
    return 0


if __name__ == "__main__":
    sys.exit(main())
