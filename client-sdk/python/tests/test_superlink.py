"""A Flower app on a SuperLink with SuperNodes, as processes on loopback."""

import os
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

import quorate_client as quorate

APP = Path(__file__).parent / "flower_app"
PROGRAMS = Path(sys.executable).parent


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def until_open(port):
    begun = time.monotonic()
    while time.monotonic() - begun < 60:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.1)
    raise TimeoutError("the SuperLink does not start")


def test_a_superlink_gets_the_mean_of_its_supernodes(tmp_path):
    home, link = tmp_path / "home", free_port()
    home.mkdir()
    here = f'[superlink]\ndefault = "here"\n[superlink.here]\naddress = "127.0.0.1:{link}"\ninsecure = true\n'
    (home / "config.toml").write_text(here)
    # Flower neither reports its use nor looks for updates.
    env = {
        **os.environ,
        "FLWR_HOME": str(home),
        "FLWR_TELEMETRY_ENABLED": "0",
        "FLWR_DISABLE_UPDATE_CHECK": "1",
        "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}",
    }
    app = shutil.copytree(APP, tmp_path / "app")
    running = []

    def start(name, *arguments):
        with open(tmp_path / f"{len(running)}.log", "wb") as log:
            line = [PROGRAMS / name, "--insecure", *map(str, arguments)]
            running.append(subprocess.Popen(line, env=env, stdout=log, stderr=log))

    try:
        with quorate.local(parties=0) as q:
            start("flower-superlink", "--port", link, "--disable-runtime-dependency-installation")
            until_open(link)
            for number in range(3):
                store = str(tmp_path / f"bank-{number}")
                quorate.binary.run("join", "--store", store, stdin=q.invite(f"bank-{number}"))
                config = {
                    "quorate-store": store,
                    "quorate-name": f"bank-{number}",
                    "quorate-aggregator": q.aggregator_url,
                    "quorate-authorities": ",".join(q.authority_urls),
                    "quorate-seen-alone": "true",
                }
                told = " ".join(f'{name}="{value}"' for name, value in config.items())
                link_at = f"127.0.0.1:{link}"
                start(
                    "flower-supernode",
                    *("--superlink", link_at, "--port", free_port()),
                    *("--node-config", f"number={number} {told}"),
                )
            settings = f'aggregator="{q.aggregator_url}" token="{q.token}"'
            line = [PROGRAMS / "flwr", "run", app, "here", "--stream", "--run-config", settings]
            done = subprocess.run(line, env=env, capture_output=True, text=True, timeout=300)
        logs = "\n".join(log.read_text() for log in tmp_path.glob("*.log"))
        assert "mean [2.0, 2.0]" in done.stdout, done.stdout + done.stderr + logs
    finally:
        for process in running:
            process.terminate()
        for process in running:
            process.wait(timeout=60)
