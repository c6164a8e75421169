"""Writes the fixture `MODE.tar.gz` with the program of a release.

    python3 make_history.py path/to/quorate history
    python3 make_history.py path/to/quorate positions
    python3 make_history.py path/to/quorate expected-values
    python3 make_history.py path/to/quorate postgres EMPTY_DATABASE_URL
    python3 make_history.py path/to/quorate replicas EMPTY_DATABASE_URL   # needs rclone

Each is a deployment with a past. Its `jobs.json` has the ids of the jobs by their titles, and the
folder `expected` has results as the release itself printed them. The script must catch processes in
short states, and asks for another try if it misses one.
"""

import json
import math
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterable
from contextlib import chdir, closing
from pathlib import Path

from kinds import FOLDER, list_stored_kinds

PATIENCE = 600
BANKS = ["bank-1", "bank-2", "bank-3"]
HOLDERS = ["lender", "registry", "shop"]
GENERAL = "format = 2\nmax_parties = 3\nquorum = 3\n"
NOISE = '[privacy]\ndata_set = "visits"\nepsilon = 9.0\nclip = 2000.0\nnoise_multiplier = 8.0\n'
SUM = "[sum]\ndim = 4\nmax_abs = 1000\n"
VERTICAL_TREES = "model = { boost = { trees = 6, depth = 2 } }"
VERTICAL_LINEAR = """model = { logistic = { taylor = false } }
epochs = 1
batch = 20
learning_rate = 0.5
static_features = true"""
THRESHOLD = 'scheme = "elgamal"\nring = 32\n[threshold]\nthreshold = 2\n'
PAYMENTS = f"""format = 2
max_parties = 4
quorum = 3
{THRESHOLD}
[privacy]
data_set = "accounts"
epsilon = 4.0
[payments]
network = "network"
banks = BANKS
trees = 1
depth = 1
rows_per_account = 2
max_rows = 200
part_rows = 16
queries = {{ total = 100, per_window = 50, window_ms = 3600000, per_account = 10 }}
"""
# Nobody listens at the issuer's address. The aggregator records it all the same.
LOGIN = "--oidc-issuer http://127.0.0.1:1 --oidc-client quorate --oidc-role creator=modellers"
CONSENT = "--seen-alone --max-epsilon 100"
# Only a vector of more than a megabyte becomes a file, or an object in the bucket.
LONG_DIM = 270_000


def write_columns(names: Iterable[str]) -> str:
    kind = "{ numeric = { offset = 0.0, scale_log2 = 0 } }"
    columns = ", ".join(f'{{ name = "{name}", kind = {kind} }}' for name in names)
    return f"columns = [{columns}]\n"


def write_schema(table: str, names: Iterable[str] = "abcdef") -> str:
    return f'[{table}.schema]\ntarget = "y"\nclasses = ["0", "1"]\n{write_columns(names)}'


def write_vertical(settings: str) -> str:
    blocks = zip(HOLDERS, ["ab", "cd", "ef"], strict=True)
    return f"""max_parties = 3
quorum = 2
[vertical]
label_holder = "lender"
target = "y"
target_kind = {{ classes = ["0", "1"] }}
identifiers = ["id"]
labels = {{ noise = {{ epsilon = 8.0, delta = 1e-5 }} }}
max_rows = 1000
{settings}
""" + "".join(f'[[vertical.blocks]]\nparty = "{p}"\n{write_columns(own)}' for p, own in blocks)


def wait_until(what: str, is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not is_done():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {what}")
        time.sleep(0.02)


def has_kinds(store: str, *kinds: str) -> bool:
    try:
        return set(kinds) <= list_stored_kinds(Path(store, "store.sqlite"))
    except sqlite3.OperationalError:
        return False


class Deployment:
    """Authorities, an aggregator and parties in the current folder."""

    def __init__(self, program: str, first_port: int, authorities: list[str]) -> None:
        self.program = program
        self.authorities = authorities
        names = ["aggregator", *authorities]
        self.addresses = {name: f"127.0.0.1:{first_port + at}" for at, name in enumerate(names)}
        # The flags that open each store.
        self.flags: dict[str, str] = {}
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.jobs: dict[str, str] = {}

    def __enter__(self) -> None:
        write_tables()
        Path("expected").mkdir()

    def __exit__(self, *_: object) -> None:
        self.kill(*self.running)

    def run(self, arguments: str, given: str = "") -> str:
        line = [self.program, *arguments.split()]
        return subprocess.check_output(line, input=given, text=True)

    def store(self, name: str) -> str:
        return f"--store {name} {self.flags.get(name, '')}"

    def protect(self, name: str) -> None:
        Path(f"{name}.key").write_text(os.urandom(32).hex())
        Path(f"{name}.guard").mkdir()
        self.flags[name] = f"--store-key {name}.key --rollback-guard {name}.guard"

    def start(self, name: str, arguments: str) -> None:
        with open(f"{name}.log", "a") as log:
            line = [self.program, *arguments.split()]
            self.running[name] = subprocess.Popen(line, stdout=log, stderr=log)

    def serve(self, name: str, more: str = "", store: str | None = None) -> None:
        is_authority = name in self.authorities
        role = f"authority --name {name} --any-data-set" if is_authority else "aggregator"
        self.start(
            name, f"{role} {self.store(store or name)} --listen {self.addresses[name]} {more}"
        )
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def is_ready() -> bool:
            assert self.running[name].poll() is None, Path(f"{name}.log").read_text()
            try:
                return bool(opener.open(f"http://{self.addresses[name]}/readyz").read() or True)
            except OSError:
                return False

        wait_until(name, is_ready)

    def end(self, *names: str) -> None:
        for name in names:
            assert self.running.pop(name).wait(PATIENCE) == 0, Path(f"{name}.log").read_text()

    def stop(self, *names: str) -> None:
        for name in names:
            self.running[name].terminate()
        self.end(*names)

    def kill(self, *names: str) -> None:
        for name in names:
            self.running[name].kill()
        for name in names:
            self.running.pop(name).wait()

    def pause_when(self, name: str, is_there: Callable[[], bool]) -> None:
        """Runs a process in short steps, and leaves it stopped at a state that would soon pass."""
        process = self.running[name]
        while True:
            assert process.poll() is None, f"{name} has passed the wanted state; try again"
            process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            if is_there():
                return
            self.resume(name)
            time.sleep(0.0005)

    def pause_at(self, name: str, *kinds: str) -> None:
        self.pause_when(name, lambda: has_kinds(name, *kinds))

    def resume(self, name: str) -> None:
        self.running[name].send_signal(signal.SIGCONT)

    def invite(self, whom: str) -> str:
        return "".join(self.run(f"invite {whom} --store {name}") for name in self.authorities)

    def connect_aggregator(self, more: str = "") -> None:
        self.run(f"join {self.store('aggregator')}", self.invite("--aggregator"))
        self.serve("aggregator", more)
        for name in self.authorities:
            self.run(f"join --store {name}", self.run("invite --store aggregator"))

    def add_analyst(self) -> None:
        token = self.run("token create analyst --role creator --days 3660 --store aggregator")
        Path("analyst.token").write_text(token)

    def enrol(self, *names: str) -> None:
        for name in names:
            lines = self.run("invite --store aggregator") + self.invite(name)
            self.run(f"join {self.store(name)}", lines)

    def create(self, title: str, text: str) -> None:
        Path("job.toml").write_text(f'title = "{title}"\n{text}')
        self.jobs[title] = self.run("job create job.toml --token analyst.token").strip()

    def show(self, title: str) -> dict:
        return json.loads(self.run(f"job --json show {self.jobs[title]} --store aggregator"))

    def join(self, title: str, name: str, data: str, more: str = "") -> None:
        self.start(name, f"party {self.store(name)} --data {data} --job {self.jobs[title]} {more}")

    def begin(self, title: str, names: list[str], table: str, more: str = "") -> None:
        for index, name in enumerate(names):
            self.join(title, name, f"{table}-{index}.csv", more.format(name=name))

    def complete(self, title: str, names: list[str], table: str, more: str = "") -> None:
        self.begin(title, names, table, more)
        self.end(*names)

    def expect(self, name: str, arguments: str) -> None:
        Path(f"expected/{name}.json").write_text(self.run(arguments))

    def expect_result(self, title: str) -> None:
        self.expect(title, f"job --json result {self.jobs[title]} --token analyst.token")


def write_tables() -> None:
    """Writes one table, cut by rows and by columns, and the vectors of sums."""
    rows = []
    for row in range(600):
        x = [math.sin((row * 7 + column * 3) * 0.7 * (column + 1)) for column in range(6)]
        label = int(x[0] + x[2] - x[4] + math.cos(row * 5) * 0.5 > 0)
        rows.append([*(f"{value:.4f}" for value in x), str(label)])
    for party, names in enumerate(["a,b,y", "c,d", "e,f"]):
        by_rows = ["a,b,c,d,e,f,y", *(",".join(row) for row in rows[party::3])]
        by_columns = [f"id,{names}"]
        for number, row in enumerate(rows[:300]):
            label = [] if party else [row[6] if number < 220 else ""]
            by_columns.append(",".join([f"c{number}", *row[2 * party : 2 * party + 2], *label]))
        vectors = [f"{party + 1},{10 * party},{-100 * party},{line}" for line in range(40)]
        for table, lines in [("rows", by_rows), ("columns", by_columns), ("vectors", vectors)]:
            Path(f"{table}-{party}.csv").write_text("\n".join(lines) + "\n")


def set_up(fleet: Deployment) -> None:
    """Starts services that have had other keys, and enrols the parties."""
    for name in ("auth-1", "aggregator", "bank-1", "lender", "restored"):
        fleet.protect(name)
    fleet.serve("auth-1")
    fleet.serve("auth-2")
    fleet.connect_aggregator()
    fleet.stop("aggregator", "auth-1")
    fleet.run(f"aggregator rotate {fleet.store('aggregator')}")
    fleet.run(f"authority rotate {fleet.store('auth-1')}")
    fleet.serve("auth-1")
    fleet.connect_aggregator(f"--retain 36500days {LOGIN}")
    fleet.run("token revoke --person oidc:leaver --store aggregator")
    fleet.add_analyst()
    fleet.enrol(*BANKS, *HOLDERS, "former", "restored")
    fleet.invite("newcomer")
    for name in fleet.authorities:
        fleet.run(f"party remove former --store {name}")
    fleet.stop("auth-2")
    shutil.copytree("auth-2", "rolled-back")
    fleet.serve("auth-2")


def complete_jobs(fleet: Deployment) -> None:
    """Runs jobs of several kinds to their end, and deletes one."""
    fleet.run("party budget --store bank-2 --limit 9.5")
    for title in ("deleted", "noised"):
        fleet.create(title, f"{GENERAL}{SUM}rounds = 2\n{NOISE}")
        fleet.complete(title, BANKS, "vectors")
    fleet.run(f"job delete {fleet.jobs.pop('deleted')} --yes --store aggregator")
    general = f"{GENERAL}validation_fraction = 0.2\n"
    fleet.create("sealed", f"{general}[boost]\ntrees = 4\ndepth = 2\n{write_schema('boost')}")
    fleet.complete("sealed", BANKS, "rows")
    fleet.run(f"job result {fleet.jobs['sealed']} --out sealed.json --token analyst.token")
    more = "--from sealed.json --rounds 2 --parties 3 --token analyst.token"
    fleet.jobs["continued"] = fleet.run(f"job create {more}").strip()
    fleet.complete("continued", BANKS, "rows")
    trees = "[boost]\ntrees = 100\ndepth = 2\nlearning_rate = 1.0\npatience = 2\n"
    fleet.create("converged", f"sealed = false\n{general}{trees}{write_schema('boost')}")
    fleet.complete("converged", BANKS, "rows")
    fleet.create("vertical-trees", write_vertical(VERTICAL_TREES))
    # The lender's store keeps its part until its scores are delivered.
    fleet.complete("vertical-trees", HOLDERS, "columns", f"{CONSENT} --model {{name}}.json")
    Path("lender.json").rename("expected/lender.json")


def lose_stores(fleet: Deployment) -> None:
    """Leaves a party and two authorities in the states that follow a lost store."""
    shutil.copytree("restored", "before")
    fleet.run(f"party budget {fleet.store('restored')} --limit 9.5")
    shutil.rmtree("restored")
    Path("before").rename("restored")
    fleet.start("restored", f"party {fleet.store('restored')} --data vectors-0.csv --auto-join")
    wait_until("new keys", lambda: "enrolled" in Path("restored.log").read_text())
    fleet.kill("restored")

    recipient = fleet.run("backup --make-key backup.key").strip()
    fleet.run(f"backup --store auth-2 --to {recipient} --out backup.age")
    fleet.run("authority recover --store recovered --backup backup.age --identity backup.key")

    fleet.stop("auth-2")
    fleet.serve("auth-2", store="rolled-back")
    fleet.create("exposing", f"{GENERAL}{SUM}")
    fleet.begin("exposing", BANKS, "vectors")
    wait_until("the proof of the rollback", lambda: has_kinds("rolled-back", "log-rollback"))
    fleet.kill("auth-2", *BANKS)
    fleet.serve("auth-2")


def interrupt_jobs(fleet: Deployment) -> None:
    """Kills parties while they hold records that the end of their job would delete."""
    fleet.create("paused-trees", write_vertical(VERTICAL_TREES))
    fleet.begin("paused-trees", HOLDERS, "columns", CONSENT)
    fleet.pause_at("lender", "vertical-tree-scores")
    fleet.kill(*HOLDERS)
    fleet.create("paused-scoring", write_vertical(VERTICAL_LINEAR))
    replay = "--insecure-replay {name}.replay.json"
    fleet.begin("paused-scoring", HOLDERS, "columns", f"{CONSENT} {replay}")
    fleet.pause_at("lender", "vertical-scores", "vertical-orders")
    fleet.kill(*HOLDERS)

    stats = f"{GENERAL}[stats]\n{write_schema('stats')}"
    fleet.create("abandoned", stats)
    fleet.begin("abandoned", BANKS, "rows", "--data-set second")
    kill_after_submission(fleet, "abandoned", 0)
    fleet.kill("bank-1", "bank-2")
    fleet.run(f"job cancel {fleet.jobs['abandoned']} --store aggregator")
    fleet.create("paused-proof", f"prove_bound = true\n{stats}")
    fleet.begin("paused-proof", BANKS, "rows", "--data-set second")
    fleet.pause_at("bank-1", "bound-coin")
    wait_until("a proof", lambda: has_kinds("aggregator", "bound"))
    fleet.kill(*BANKS)


def kill_after_submission(fleet: Deployment, title: str, round_number: int) -> None:
    """Kills bank-3 between its submission and the result. Bank-1 holds the round open, paused."""

    def is_collecting() -> bool:
        status = fleet.show(title)
        # Single steps are slow, and needed only near the round.
        while status["round"] < round_number - 2:
            fleet.resume("bank-1")
            status = fleet.show(title)
        is_round = (status["phase"], status["round"]) == ("Collecting", round_number)
        return is_round and "bank-1" not in status["submitted"]

    fleet.pause_when("bank-1", is_collecting)
    wait_until("the submission", lambda: "bank-3" in fleet.show(title)["submitted"])
    fleet.kill("bank-3")


def erase_sums(fleet: Deployment) -> None:
    """Trains with sums so long that the aggregator erases them once all banks have read them."""
    names = [f"x{number}" for number in range(34)]
    for party in range(3):
        rows = [[(row + party) % 3 / 4] * len(names) + [row % 2] for row in range(party, 90, 3)]
        lines = [",".join(map(str, row)) for row in [[*names, "y"], *rows]]
        Path(f"wide-{party}.csv").write_text("\n".join(lines) + "\n")
    trees = f"sealed = false\n{GENERAL}[boost]\ntrees = 1\ndepth = 1\nbins = 1024\n"

    def lose_last_result(title: str) -> None:
        fleet.create(title, trees + write_schema("boost", names))
        fleet.begin(title, BANKS, "wide", "--data-set wide")
        kill_after_submission(fleet, title, fleet.show(title)["rounds"] - 1)
        fleet.resume("bank-1")
        fleet.end("bank-1", "bank-2")

    lose_last_result("erased")
    shutil.copytree("bank-3", "late")
    for name in ("bank-3", "late"):
        fleet.join("erased", name, "wide-2.csv", "--data-set wide")
        fleet.end(name)
        wait_until("the erasure", lambda: not has_kinds("aggregator", "erasable-sums"))
    lose_last_result("erasable")


def make_history(program: str) -> Deployment:
    """Runs a deployment with two authorities through the steps above."""
    fleet = Deployment(program, 24720, ["auth-1", "auth-2"])
    with fleet:
        for step in (set_up, complete_jobs, lose_stores, interrupt_jobs, erase_sums):
            step(fleet)
        for title in ("noised", "sealed", "continued", "converged", "erased", "erasable"):
            fleet.expect_result(title)
            fleet.expect(
                f"{title}-status", f"job --json show {fleet.jobs[title]} --store aggregator"
            )
        fleet.expect("parties", "party list --json --store auth-1")
        fleet.expect("budget", "party budget --json --store bank-2")
        fleet.kill("aggregator")
        fleet.run(f"store restored {fleet.store('aggregator')}")
        fleet.serve("aggregator", LOGIN)
    return fleet


def dump_database(database: str, *flags: str) -> str:
    dump = ["pg_dump", "--inserts", "--no-owner", "--no-privileges", *flags, database]
    lines = subprocess.check_output(dump, text=True).splitlines(keepends=True)
    # Older versions of psql lack the commands that newer dumps start and end with.
    return "".join(line for line in lines if not line.startswith("\\"))


def run_sql(database: str, script: str) -> str:
    psql = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-d", database]
    return subprocess.check_output(psql, input=script, text=True)


def wait_for_record(database: str, kind: str) -> None:
    wait_until(kind, lambda: kind in run_sql(database, "SELECT kind FROM records").split())


def begin_payments(fleet: Deployment, title: str, parties: dict[str, str]) -> None:
    fleet.create(title, PAYMENTS.replace("BANKS", json.dumps(list(parties)[1:])))
    for name, data in parties.items():
        fleet.join(title, name, data)


def make_postgres(program: str, database: str) -> Deployment:
    """Moves the only authority to PostgreSQL, where it serves a sum and payments."""
    fleet = Deployment(program, 24730, ["auth-1"])
    with fleet:
        Path("auth-1.key").write_text(os.urandom(32).hex())
        fleet.flags["auth-1"] = "--store-key auth-1.key"
        fleet.serve("auth-1")
        fleet.connect_aggregator()
        fleet.add_analyst()
        fleet.enrol(*BANKS)
        fleet.stop("auth-1")
        fleet.flags["auth-1"] += f" --database {database}"
        fleet.run(f"store copy {fleet.store('auth-1')}")
        for file in Path("auth-1").glob("store.sqlite*"):
            file.unlink()
        fleet.serve("auth-1")

        fleet.create("noised", f"{GENERAL}{SUM}rounds = 2\n{NOISE}")
        fleet.complete("noised", BANKS, "vectors")
        fleet.expect_result("noised")
        fleet.create("paused-sum", f"{GENERAL}{THRESHOLD}{SUM}rounds = 4\n")
        fleet.begin("paused-sum", BANKS, "vectors")
        kill_after_submission(fleet, "paused-sum", 1)
        fleet.kill("bank-1", "bank-2")

        fleet.run("data payments --rows 100 --banks 3 --out payments")
        banks = sorted(Path("payments").glob("bank*.csv"))
        parties = {"network": "payments/network.csv"}
        parties |= {bank.stem.replace("-", ""): str(bank) for bank in banks}
        fleet.enrol(*parties)
        fleet.expect("parties", "party list --json --store auth-1")
        begin_payments(fleet, "payments", parties)
        fleet.end(*parties)
        begin_payments(fleet, "paused-payments", parties)
        fleet.pause_at("network", "payments-out")
        fleet.kill(*parties)
        begin_payments(fleet, "closing-payments", parties)
        fleet.pause_at("aggregator", "payments-close")
    Path("auth-1.sql").write_text(dump_database(database))
    return fleet


def serve_bucket(fleet: Deployment) -> None:
    """Serves the files in `s3/vectors` as a bucket, and points all later commands to it."""
    address = "127.0.0.1:24743"
    os.environ["AWS_ENDPOINT_URL"] = f"http://{address}"
    os.environ["AWS_ACCESS_KEY_ID"] = os.environ["AWS_SECRET_ACCESS_KEY"] = "quorate"
    os.environ["AWS_REGION"] = "eu-central-1"
    line = f"rclone serve s3 s3 --addr {address} --auth-key quorate,quorate"
    with open("s3.log", "w") as log:
        fleet.running["s3"] = subprocess.Popen(line.split(), stdout=log, stderr=log)
    wait_until("the bucket", lambda: "Starting s3 server" in Path("s3.log").read_text())


def move_aggregator(fleet: Deployment, database: str) -> None:
    """Copies the aggregator's store at the second attempt, and keeps what the first one left."""
    fleet.stop("aggregator")
    fleet.flags["aggregator"] = f"--database {database} --vectors s3://vectors"
    copy = f"store copy {fleet.store('aggregator')}"
    # A file in the place of the markers' folder fails the copy after its first commit.
    obstacle = Path("s3/vectors/stores")
    obstacle.parent.mkdir(parents=True)
    obstacle.touch()
    serve_bucket(fleet)
    fleet.start("copy", copy)
    assert fleet.running.pop("copy").wait(PATIENCE) != 0
    # The server caches its listings.
    fleet.kill("s3")
    obstacle.unlink()
    serve_bucket(fleet)
    Path("half-copied.sql").write_text(dump_database(database))
    shutil.copytree("aggregator", "half-copied")
    fleet.run(copy)
    shutil.rmtree("aggregator")


def lose_commit(fleet: Deployment, database: str) -> None:
    """Restores a dump that lacks a commit which the aggregator's folder remembers."""
    fleet.serve("aggregator")
    older = dump_database(database, "--clean")
    fleet.run("token create lost --role observer --store aggregator")
    fleet.stop("aggregator")
    run_sql(database, older)
    fleet.serve("aggregator")
    fleet.run("token keep --all --store aggregator")


def leave_garbage(fleet: Deployment) -> None:
    """Runs a long sum, and kills bank-3 during the erasure of its input."""
    for party in range(3):
        # Zeros keep the fixture small.
        Path(f"long-{party}.csv").write_text(f"{party + 1},{'0,' * (LONG_DIM - 2)}-7\n")
    fleet.create("long", f"{GENERAL}[sum]\ndim = {LONG_DIM}\nmax_abs = 1000\n")
    fleet.begin("long", BANKS, "long", "--data-set long")
    fleet.pause_at("bank-3", "garbage")
    fleet.kill("bank-3")
    fleet.end("bank-1", "bank-2")
    fleet.expect_result("long")


def make_replicas(program: str, database: str) -> Deployment:
    """Moves the aggregator to PostgreSQL and a bucket, where two replicas serve sums."""
    fleet = Deployment(program, 24740, ["auth-1"])
    with fleet:
        fleet.serve("auth-1")
        fleet.connect_aggregator()
        fleet.add_analyst()
        fleet.enrol(*BANKS, "former")
        move_aggregator(fleet, database)
        lose_commit(fleet, database)
        fleet.addresses["replica"] = "127.0.0.1:24742"
        fleet.flags["replica"] = fleet.flags["aggregator"]
        fleet.serve("replica", f"--public-url http://{fleet.addresses['aggregator']}")

        fleet.create("paused-sum", f"{GENERAL}{THRESHOLD}{SUM}rounds = 4\n")
        fleet.start(
            "former", "party --store former --data vectors-0.csv --auto-join --allow-job sum"
        )
        wait_for_record(database, "seekers")
        fleet.kill("former")
        fleet.run("party remove former --store auth-1")
        fleet.create("cancelled", PAYMENTS.replace("BANKS", json.dumps(BANKS)))
        fleet.run(f"job cancel {fleet.jobs['cancelled']} --store aggregator")
        wait_for_record(database, "letter-over")

        leave_garbage(fleet)
        fleet.begin("paused-sum", BANKS, "vectors")
        kill_after_submission(fleet, "paused-sum", 1)
    Path("aggregator.sql").write_text(dump_database(database))
    for table in [*Path().glob("rows-*.csv"), *Path().glob("columns-*.csv")]:
        table.unlink()
    return fleet


def make_positions(program: str) -> Deployment:
    """Leaves two older copies of a party. Only `behind` has learnt that it is one."""
    fleet = Deployment(program, 24750, ["auth-1"])
    with fleet:
        fleet.serve("auth-1")
        fleet.connect_aggregator()
        fleet.add_analyst()
        fleet.enrol(*BANKS)
        for copy in ["older", "behind"]:
            shutil.copytree("bank-1", copy)
        for title in ["first", "next"]:
            fleet.create(title, f"{GENERAL}{SUM}")
        fleet.complete("first", BANKS, "vectors")
        fleet.join("next", "behind", "vectors-0.csv")
        wait_until("the proof of the rollback", lambda: has_kinds("behind", "behind"))
    for table in Path().glob("*.csv"):
        if not table.name.startswith("vectors"):
            table.unlink()
    return fleet


def make_expected_values(program: str) -> Deployment:
    """Leaves a training with the expected values of its schema, and with levels that are fractions."""
    fleet = Deployment(program, 24790, ["auth-1"])
    with fleet:
        fleet.serve("auth-1")
        fleet.connect_aggregator()
        fleet.add_analyst()
        fleet.enrol(*BANKS)
        for bank in range(3):
            rows = (
                f"{1 + bank + row % 7},{['1.1', '1.10'][row % 2]},{row % 2}\n" for row in range(60)
            )
            Path(f"codes-{bank}.csv").write_text("amount,version,y\n" + "".join(rows))
        Path("schema.toml").write_text(fleet.run("schema infer codes-0.csv --target y"))
        flags = "--train schema.toml --parties 3 --exact --rounds 1 --token analyst.token"
        job = fleet.jobs["codes"] = fleet.run(f"job create {flags}").strip()
        fleet.complete("codes", BANKS, "codes", "--seen-alone")
        fleet.run(f"job result {job} --token analyst.token --out expected/model.json")
        fleet.run("predict expected/model.json codes-0.csv --out expected/scores.csv")
    for bank in BANKS:
        shutil.rmtree(bank)
    for table in Path().glob("*.csv"):
        if table.name != "codes-0.csv":
            table.unlink()
    return fleet


def pack(fixture: Path) -> None:
    """Packs the current folder, without logs and without the free pages of its stores."""
    for store in Path().rglob("store.sqlite"):
        with closing(sqlite3.connect(store)) as database:
            database.execute("VACUUM")
    files = sorted(file.name for file in Path().iterdir() if file.suffix != ".log")
    subprocess.run(["tar", "-czf", fixture, *files], check=True)


def main(program: str, name: str, *database: str) -> None:
    make = {
        "history": make_history,
        "postgres": make_postgres,
        "replicas": make_replicas,
        "positions": make_positions,
        "expected-values": make_expected_values,
    }[name]
    program = os.path.abspath(program)
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        fleet = make(program, *database)
        Path("jobs.json").write_text(json.dumps(fleet.jobs, indent=2))
        pack(FOLDER / f"{name}.tar.gz")


if __name__ == "__main__":
    main(*sys.argv[1:])
