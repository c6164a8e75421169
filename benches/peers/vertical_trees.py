"""Boosted trees over the columns of several parties through real services, beside XGBoost in one place.

`quality` compares the joint model at epsilon 4 with XGBoost on the label holder's columns and on all columns. `speed`
times 100 trees on 284,807 rows and 30 columns, with two and three parties and with one and two authorities.

With `--slow`, all links to and from a job's aggregator share one line. The four jobs then run at the same time, each on
its own line. They share the processor, so their times are upper bounds.

    vertical_trees.py target/release/quorate quality|speed [--slow] [--rows N] [--json]
"""

from __future__ import annotations

import argparse
import asyncio
import json
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd
import xgboost
from services import PATIENCE, Services, free_port
from sklearn.metrics import average_precision_score, roc_auc_score
from tables import DATA, drawn, shifted

#: The slow line: bytes per second, and seconds of delay in each direction.
RATE, DELAY = 10e6 / 8, 0.05
#: Average precision by which the joint model may be below the label holder's own.
TOLERANCE = 0.01
#: Labelled rows of `speed`, and trees of every job.
ROWS, TREES = 284_807, 100
#: Held until a job has aligned its rows, which keeps the processor busy.
ALIGNING = threading.Lock()

Figures = dict[str, str | int | float | bool]


@dataclass
class Case:
    """Rows with the class `y`, the columns of each party, and how many rows have a label."""

    name: str
    frame: pd.DataFrame
    blocks: list[list[str]]
    labelled: int


class Line:
    """Proxies on loopback that count their bytes, and that share one slow line while `is_slow` is set."""

    def __init__(self) -> None:
        self.bytes, self.is_slow, self.free_at = 0, False, 0.0
        self.loop = asyncio.new_event_loop()
        self.servers: list[asyncio.Server] = []
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def proxy(self, url: str) -> str:
        """Returns an address that leads to `url` over this line."""

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                back, forth = await asyncio.open_connection("127.0.0.1", int(url.rsplit(":")[-1]))
            except OSError:
                writer.close()
                return
            await asyncio.gather(self.carry(reader, forth), self.carry(back, writer))

        port = free_port()
        started = asyncio.start_server(serve, "127.0.0.1", port)
        self.servers.append(asyncio.run_coroutine_threadsafe(started, self.loop).result())
        return f"http://127.0.0.1:{port}"

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Passes on one direction of a connection."""

        def deliver(data: bytes) -> None:
            if not writer.is_closing():
                writer.write(data)

        due = 0.0
        with suppress(OSError):
            while data := await reader.read(1 << 16):
                self.bytes += len(data)
                if self.is_slow:
                    self.free_at = max(self.free_at, self.loop.time()) + len(data) / RATE
                    due = self.free_at + DELAY
                    self.loop.call_at(due, deliver, data)
                else:
                    deliver(data)
        self.loop.call_at(due + 0.001, writer.close)


def write_files(binary: Path, case: Case, folder: Path) -> list[Path]:
    """Writes each party's table into a new folder, and infers its schema."""
    folder.mkdir()
    frame = case.frame.assign(id=[f"c{row}" for row in range(len(case.frame))])
    frame["y"] = frame.y.astype(str).where(np.arange(len(frame)) < case.labelled, "")
    files = []
    for number, block in enumerate(case.blocks):
        file = folder / f"bank-{number}.csv"
        frame[["id", *block, *(["y"] if number == 0 else [])]].to_csv(file, index=False)
        line = [str(binary), "schema", "infer", str(file), "--identifier", "id", "--exact"]
        line += ["--target", "y"] if number == 0 else []
        schema = subprocess.run(line, capture_output=True, check=True).stdout
        file.with_suffix(".toml").write_bytes(schema)
        files.append(file)
    return files


def wait_until(is_done: Callable[[], bool], services: Services) -> None:
    """Waits for a condition, and raises with the log of a process that fails before."""
    deadline = time.monotonic() + PATIENCE
    while True:
        is_reached = is_done()
        for name, process in services.running.items():
            if process.poll():
                raise RuntimeError(f"{name}: {(services.folder / f'{name}.log').read_text()}")
        if is_reached:
            return
        if time.monotonic() > deadline:
            raise TimeoutError(f"the job has not continued within {PATIENCE} s")
        time.sleep(0.05)


def train(
    binary: Path, files: list[Path], authorities: int, line: Line | None
) -> tuple[np.ndarray, Figures]:
    """Returns the scores of the rows without a label, and what the job took after the alignment of rows."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        services, scores = Services(binary, folder), folder / "scores.csv"
        stack.callback(services.__exit__)
        through = line.proxy if line else str

        def start(role: str, name: str, arguments: list[str]) -> subprocess.Popen[bytes]:
            command = [str(binary), role, "--name", name, "--store", str(folder / name), *arguments]
            log = stack.enter_context((folder / f"{name}.log").open("wb"))
            services.running[name] = subprocess.Popen(command, stdout=log, stderr=log)
            return services.running[name]

        with ALIGNING:
            urls = [f"http://127.0.0.1:{free_port()}" for _ in range(authorities)]
            for number, url in enumerate(urls):
                flags = ["--listen", url.removeprefix("http://"), "--enrolment", "open"]
                start("authority", f"authority-{number}", flags)
            services.urls["aggregator"] = f"http://127.0.0.1:{free_port()}"
            services.start("aggregator", [f"--authority={through(url)}" for url in urls])
            create = ["job", "create", "--model", "boost", "--rounds", str(TREES), "--vertical"]
            create += [str(file.with_suffix(".toml")) for file in files]
            is_pair = len(files) == 2
            job = services.command([*create, *(["--lone-scores"] if is_pair else [])])
            common = ["--job", job, "--aggregator", through(services.urls["aggregator"])]
            common += [f"--authority={url}" for url in urls]
            services.consent(file.stem for file in files)
            begun, parties = time.monotonic(), []
            for file in files:
                own = ["--scores", str(scores)] if file == files[0] else ["--seen-alone"]
                parties.append(start("party", file.stem, [*common, "--data", str(file), *own]))
            # The number of steps is known once the label holder has aligned its rows.
            wait_until(lambda: services.read(f"/v1/jobs/{job}")["rounds"] > 0, services)
            aligned = time.monotonic()
            if line:
                line.bytes, line.is_slow = 0, True
        wait_until(lambda: all(party.poll() is not None for party in parties), services)
        figures: Figures = {"align_s": aligned - begun, "train_s": time.monotonic() - aligned}
        if line:
            figures["megabytes"] = line.bytes / 1e6
        return pd.read_csv(scores).sort_values("row")["1"].to_numpy(), figures


def in_one_place(case: Case, columns: list[str], depth: int) -> tuple[np.ndarray, float]:
    """Returns XGBoost's scores of the rows without a label, and the seconds of its training."""
    values = pd.get_dummies(case.frame[columns]).to_numpy(dtype=np.float32)
    model = xgboost.XGBClassifier(n_estimators=TREES, max_depth=depth, learning_rate=0.1)
    begun = time.monotonic()
    model.fit(values[: case.labelled], case.frame.y[: case.labelled])
    seconds = time.monotonic() - begun
    return model.predict_proba(values[case.labelled :])[:, 1], seconds


def generate(name: str, rows: int, shape: tuple[int, int], share: float, weight: float) -> Case:
    """Returns columns with heavy tails. `weight` is how much the other parties' columns matter."""
    (parties, width), rng = shape, np.random.default_rng(7)
    x = rng.standard_t(3, size=(rows, parties * width)).round(4)
    score = 1.2 * (x[:, 0] > 1.5) + 0.6 * np.tanh(x[:, 1]) + 0.8 * (x[:, 2] * x[:, 3] > 1)
    for first in range(width, parties * width, width):
        own = 1.5 * (x[:, first] > 2) + 0.7 * np.tanh(x[:, first + 1])
        score += weight * (own + 0.8 * (np.abs(x[:, first + 2]) > 1.5))
    names = [f"x{column}" for column in range(parties * width)]
    frame = pd.DataFrame(x, columns=names).assign(y=drawn(shifted(score, share), rng))
    blocks = [names[first : first + width] for first in range(0, len(names), width)]
    return Case(name, frame, blocks, rows * 4 // 5)


def quality_cases() -> Iterator[Case]:
    """Yields public tables, and generated ones with many columns."""
    for name, target, cuts in [
        ("credit_default", "default", [5, 11]),
        ("adult", "income_gt_50k", [4, 8]),
    ]:
        frame = pd.read_csv(DATA / f"{name}.csv.gz").rename(columns={target: "y"})
        frame = pd.concat([frame[frame.fold != 0], frame[frame.fold == 0]], ignore_index=True)
        names = [column for column in frame if column not in ("id", "fold", "y")]
        blocks = [names[: cuts[0]], names[cuts[0] : cuts[1]], names[cuts[1] :]]
        yield Case(name, frame, blocks, int((frame.fold != 0).sum()))
    yield generate("141 columns", 50_000, (3, 47), 0.2, 1.0)
    yield generate("141 columns, 4 % positive", 50_000, (3, 47), 0.04, 1.0)
    yield generate("141 columns, useless partners", 50_000, (3, 47), 0.04, 0.0)
    # Most of these rows have no label, so that the comparison is precise.
    for name, weight in [("small", 1.0), ("small, useless partners", 0.0)]:
        yield replace(generate(name, 25_000, (3, 20), 0.1, weight), labelled=5_000)


def measure_quality(binary: Path, folder: Path, rows: int) -> Iterator[Figures]:
    """Yields the average precision of the three models for each table. `rows` limits the rows with a label, and those without."""
    for number, case in enumerate(quality_cases()):
        labelled, unlabelled = case.frame[: case.labelled][:rows], case.frame[case.labelled :][:rows]
        case.frame = pd.concat([labelled, unlabelled], ignore_index=True)
        case.labelled, truth = len(labelled), unlabelled.y
        scores, _ = train(binary, write_files(binary, case, folder / str(number)), 2, None)
        every = [column for block in case.blocks for column in block]
        own, pooled = (in_one_place(case, columns, 4)[0] for columns in (case.blocks[0], every))
        joint, alone, best = (
            float(average_precision_score(truth, values)) for values in (scores, own, pooled)
        )
        holds = joint > alone if best > alone + TOLERANCE else joint >= alone - TOLERANCE
        figures: Figures = {"table": case.name, "auc": float(roc_auc_score(truth, scores))}
        yield figures | {"joint_ap": joint, "own_ap": alone, "pooled_ap": best, "holds": holds}


def measure_speed(binary: Path, folder: Path, rows: int, is_slow: bool) -> Iterator[Figures]:
    """Yields the times of three and two parties, with two authorities and with one."""
    jobs: list[tuple[list[Path], int, float]] = []
    for parties in (3, 2):
        case = generate("speed", rows + 1000, (parties, 30 // parties), 0.2, 1.0)
        case.labelled = rows
        seconds = in_one_place(case, [column for block in case.blocks for column in block], 6)[1]
        files = write_files(binary, case, folder / str(parties))
        jobs += [(files, authorities, seconds) for authorities in (2, 1)]

    def run(job: tuple[list[Path], int, float]) -> Figures:
        files, authorities, seconds = job
        figures: Figures = {"parties": len(files), "authorities": authorities}
        figures |= train(binary, files, authorities, Line() if is_slow else None)[1]
        if is_slow:
            row_bytes = 4 * len(files) + 2 + 8 * (authorities - 1)
            figures["expected_megabytes"] = TREES * rows * row_bytes / 1e6
        return figures | {"xgboost_s": seconds}

    with ThreadPoolExecutor(len(jobs) if is_slow else 1) as pool:
        yield from pool.map(run, jobs)


def main() -> None:
    """Prints one line for each job."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=lambda path: Path(path).resolve())
    parser.add_argument("what", choices=["quality", "speed"])
    parser.add_argument("--slow", action="store_true", help="10 Mb/s, and 50 ms in each direction")
    parser.add_argument("--rows", type=int, default=ROWS, help="most labelled rows")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if args.what == "quality":
            results = measure_quality(args.binary, Path(folder), args.rows)
        else:
            results = measure_speed(args.binary, Path(folder), args.rows, args.slow)
        for figures in results:
            shown = {k: round(v, 3) if isinstance(v, float) else v for k, v in figures.items()}
            text = ", ".join(f"{key} {value}" for key, value in shown.items())
            print(json.dumps(figures) if args.json else text, flush=True)


if __name__ == "__main__":
    main()
