"""Parties, jobs and services from Python."""

import os
import signal
import subprocess
import sys
import textwrap
import threading
import time
from importlib.metadata import version

import numpy as np
import pytest

import quorate_client as quorate
from quorate_client import binary


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_sum_in_a_notebook():
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Sum(dim=3, max_abs=1000, parties=3))
        sums = q.run(lambda party: party.open(job).sum(np.array([1, 2, party.index])))
        with pytest.raises(quorate.JobEnded, match="create another") as again:
            q.parties[0].open(job).sum([1, 2, 3])
    for one in sums:
        assert one.values.tolist() == [3, 6, 3]
        assert (one.members, one.round) == (["party-0", "party-1", "party-2"], 0)
    assert again.value.code == "DONE"


def test_means_keep_the_form_of_what_was_given():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=20, rounds=3, parties=2))

        def part(party):
            own = {
                "w": np.full((2, 3), party.index, dtype=np.float32),
                "b": [np.array([party.index, 5.0])],
                "steps": np.array(party.index),
            }
            mean = party.open(job).average(own, weight=1 + 2 * party.index)
            return mean, party.open(job).last, party.open(job).latest(own)

        for index, (mean, last, latest) in enumerate(q.run(part)):
            assert mean["w"].dtype == np.float32 and mean["b"][0].dtype == np.float64
            np.testing.assert_allclose(mean["w"], np.full((2, 3), 0.75), atol=1e-7)
            np.testing.assert_allclose(mean["b"][0], [0.75, 5.0], atol=1e-7)
            np.testing.assert_array_equal(latest["b"][0], mean["b"][0])
            assert mean["steps"] == index and last.rows == 4


def test_what_does_not_fit_is_refused_and_says_what_to_do():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=2, rounds=2, parties=2))
        mine = q.parties[0].open(job)
        for values, word in [
            ([np.nan, 1.0], "fill it in"),
            ([1.0, 2.0, 3.0], "the job expects 2"),
        ]:
            with pytest.raises(quorate.Error, match=word):
                mine.average(np.array(values))
        with pytest.raises(TypeError, match=r"job\.average"):
            mine.fit({"a": [1.0, 2.0]})
        # Nothing was sent: the round goes on.
        means = q.run(lambda party: party.open(job).average(np.array([party.index, 1.0])))
        assert means[0].tolist() == [0.5, 1.0]
        with pytest.raises(quorate.Error, match="64 hexadecimal"):
            q.parties[0].open("abc")
        with pytest.raises(quorate.Refused, match="max_abs"):
            q.create(quorate.Sum(dim=1, max_abs=0, parties=2))
    with pytest.raises(quorate.Unreachable, match="running"):
        quorate.Aggregator("http://127.0.0.1:9").jobs()


def test_a_value_beyond_the_limit_ends_the_job_and_only_its_bank_learns_why():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=1, parties=2, clip=64.0))

        def part(party):
            with pytest.raises(quorate.JobEnded) as ended:
                party.open(job).average(np.array([65.0 if party.index else 1.0]))
            return ended.value.code, "beyond clip" in str(ended.value)

        assert q.run(part) == [("CHECK_SLOT", False), ("DATA_UNFIT", True)]


def test_a_model_that_has_come_to_rest_stays():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=1, rounds=6, parties=2))

        def part(party):
            mine, weights = party.open(job), np.array([1.0 + party.index])
            return [float(mine.average(weights)[0]) for _ in range(mine.rounds)]

        assert q.run(part) == [[1.5] * 6] * 2


def test_a_program_that_is_missing_is_named(monkeypatch):
    monkeypatch.setenv("QUORATE_BIN", "/nowhere/quorate")
    with pytest.raises(FileNotFoundError, match="QUORATE_BIN"), quorate.local():
        pass


def test_a_cell_that_runs_again_goes_on_with_its_store():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=1, rounds=3, parties=2))
        first = q.parties[0]
        again = quorate.Party(
            first.store,
            name=first.name,
            aggregator=f"{q.aggregator_url}",
            authorities=q.authority_urls,
        )
        assert again.open(job) is first.open(job)


def test_a_cell_that_runs_again_with_other_settings_opens_its_store_again():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=1, parties=2))
        first = q.parties[0]
        services = {"aggregator": q.aggregator_url, "authorities": q.authority_urls}
        q.parties[0] = quorate.Party(first.store, name=first.name, patience=60.0, **services)
        assert q.run(lambda party: party.open(job).average(np.array([2.0]))) == [2.0, 2.0]


def test_an_interrupt_ends_the_wait_and_the_round_goes_on():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=1, rounds=2, parties=2))
        lone = q.parties[0].open(job)
        timer = threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT))
        timer.start()
        begun = time.monotonic()
        with pytest.raises(KeyboardInterrupt):
            lone.average(np.array([1.0]))
        assert time.monotonic() - begun < 20
        means = q.run(lambda party: party.open(job).average(np.array([1.0 + party.index])))
        assert means == [1.5, 1.5]


def test_one_bank_that_fails_ends_the_wait_of_the_others():
    with quorate.local(parties=3) as q:
        job = q.create(quorate.Average(dim=1, rounds=2, parties=3))

        def part(party):
            return party.open(job).average(np.array([1.0 if party.index else np.nan]))

        with pytest.raises(quorate.Error, match="fill it in"):
            q.run(part)
        # What the others gave stands.
        means = q.run(
            lambda party: party.open(job).average(np.array([1.0 + 3 * (not party.index)]))
        )
        assert means == [2.0] * 3


def test_values_of_another_job_are_refused_and_the_next_job_takes_others():
    with quorate.local(parties=2) as q:
        jobs = [q.create(quorate.Sum(dim=1, max_abs=9, parties=2)) for _ in range(3)]
        q.run(lambda party: party.open(jobs[0]).sum([party.index]))

        def part(party):
            try:
                return party.open(jobs[1]).sum([5 * party.index])
            except quorate.Error as error:
                return error

        repeated, ended = q.run(part)
        assert isinstance(repeated, quorate.Repeated) and "Give other values" in str(repeated)
        assert isinstance(ended, quorate.JobEnded) and "two sums would reveal them" in str(ended)
        sums = q.run(lambda party: party.open(jobs[2]).sum([3 + party.index]))
        assert [one.values.tolist() for one in sums] == [[7], [7]]


def test_a_forked_process_hears_that_it_has_no_threads():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Average(dim=1, parties=2))
        mine = q.parties[0].open(job)
        read, write = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                mine.average(np.array([1.0]))
            except BaseException as error:
                os.write(write, f"{type(error).__name__}: {error}".encode())
            os._exit(0)
        os.close(write)
        with os.fdopen(read) as said:
            assert "forked" in said.read()
        os.waitpid(child, 0)
        assert q.run(lambda party: party.open(job).average(np.array([2.0]))) == [2.0, 2.0]


def test_a_killed_bank_goes_on_with_the_same_model(tmp_path):
    """Round 3 of 5: the process of a bank is killed, and another takes up its store."""
    code = textwrap.dedent("""
        import json, os, sys
        import numpy as np
        import quorate_client as quorate
        store, url, authorities, job, last = sys.argv[1:]
        party = quorate.Party(
            store, name="bank", aggregator=url, authorities=authorities.split(","), seen_alone=True
        )
        mine = party.open(job)
        weights = mine.latest(np.zeros(2))
        weights = np.zeros(2) if weights is None else weights
        while mine.next_round < mine.rounds:
            if mine.next_round == int(last):
                os.kill(os.getpid(), 9)
            weights = mine.average(weights / 2 + 1)
        print(json.dumps(weights.tolist()))
    """)
    with quorate.local(parties=1) as q:
        job = q.create(quorate.Average(dim=2, rounds=5, parties=2))
        words = [str(tmp_path / "bank"), q.aggregator_url, ",".join(q.authority_urls), job]
        binary.run("join", "--store", words[0], stdin=q.invite("bank"))
        start = [sys.executable, "-c", code, *words]
        found = []

        def other():
            mine, weights = q.parties[0].open(job), np.zeros(2)
            for _ in range(mine.rounds):
                weights = mine.average(weights / 2 + np.array([3.0, 5.0]))
            found.append(weights)

        beside = threading.Thread(target=other)
        beside.start()
        killed = subprocess.run([*start, "2"], capture_output=True, text=True, check=False)
        assert killed.returncode == -9, killed.stderr
        done = subprocess.run([*start, "9"], capture_output=True, text=True, check=True)
        beside.join()
    expected = np.zeros(2)
    for _ in range(5):
        expected = expected / 2 + np.array([2.0, 3.0])
    np.testing.assert_allclose(found[0], expected, atol=1e-6)
    assert done.stdout.strip() == str(found[0].tolist())


def test_services_end_with_the_process_that_started_them():
    code = textwrap.dedent("""
        import os
        import quorate_client as quorate
        q = quorate.local(parties=0).__enter__()
        print(*(process.pid for process in q._running), flush=True)
        os.kill(os.getpid(), 9)
    """)
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    pids = [int(word) for word in done.stdout.split()]
    assert len(pids) == 3
    until = time.monotonic() + 20
    while time.monotonic() < until and any(map(is_running, pids)):
        time.sleep(0.05)
    assert not any(map(is_running, pids))


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rsplit(")", 1)[1].split()[0] != "Z"
    except FileNotFoundError:
        return False


def test_an_installation_from_source_takes_the_program_on_path(tmp_path, monkeypatch):
    program = tmp_path / "quorate"
    monkeypatch.setattr(binary, "__file__", str(tmp_path / "binary.py"))
    monkeypatch.delenv("QUORATE_BIN", raising=False)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    for said, taken in [("quorate 9.9", False), (f"quorate {version('quorate-client')}", True)]:
        program.write_text(f"#!/bin/sh\necho {said}\n")
        program.chmod(0o755)
        if taken:
            assert binary.path() == str(program)
        else:
            with pytest.raises(FileNotFoundError, match="cargo install"):
                binary.path()


def test_a_program_exits_cleanly_while_a_party_still_works():
    code = textwrap.dedent("""
        import atexit, threading, time
        atexit.register(lambda: (print(*calls), q.close()))
        import quorate_client as quorate
        inside, calls = threading.Event(), []

        def listen(event):
            if event["event"] == "waiting" and is_gone and not calls:
                calls.append("began")
                inside.set()
                for _ in range(100):
                    time.sleep(0.001)
                calls.append("ended")

        is_gone = False
        q = quorate.local(parties=3, on_event=listen)
        job = q.parties[0].open(q.create(quorate.Sum(dim=1, max_abs=9, parties=3)))
        assert job.next_round == 0
        # The sum fails if its thread still runs when the party is closed.
        threading.excepthook = lambda _: None
        threading.Thread(target=job.sum, args=([1],), daemon=True).start()
        is_gone = True
        for process in q._running:
            process.kill()
        inside.wait()
    """)
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (0, "began ended\n", "")
