"""A Flower app in Flower's own simulation. Each test runs this file as a program, because Ray starts processes."""

import json
import os
import subprocess
import sys

import numpy as np
import pytest
from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
from flwr.simulation import run_simulation

import quorate_client as quorate
from quorate_client import flower

NODES = 3


def simulate(workers):
    """Prints the model after three rounds in which each node adds its number, or the error."""
    client, server = ClientApp(mods=[flower.secure]), ServerApp()

    @client.train()
    def train(message, context):
        weights = message.content["arrays"]["w"].numpy() + context.node_config["partition-id"]
        content = {
            "arrays": ArrayRecord({"w": Array(weights)}),
            "metrics": MetricRecord({"num-examples": 10}),
        }
        return Message(content=RecordDict(content), reply_to=message)

    @server.main()
    def main(grid, context):
        plain = FedAvg(fraction_evaluate=0.0, min_available_nodes=NODES, min_train_nodes=NODES)
        start = ArrayRecord({"w": Array(np.zeros(2))})
        try:
            result = flower.Secure(plain, q.aggregator_url).start(grid, start, num_rounds=3)
            outcome["model"] = result.arrays["w"].numpy().tolist()
        except RuntimeError as error:
            outcome["error"] = str(error)

    outcome = {}
    with quorate.local(parties=0) as q:
        resources = {
            "client_resources": {"num_cpus": 1, "num_gpus": 0.0},
            "init_args": {"num_cpus": workers, "log_to_driver": False},
        }
        run_simulation(server, client, NODES, backend_config=resources)
    print(json.dumps(outcome))


def run(workers, home):
    # Without this file, Ray queries cloud metadata services even if its usage statistics are off.
    (home / "ray_bootstrap_config.yaml").write_text("{}")
    env = {
        **os.environ,
        "HOME": str(home),
        "RAY_USAGE_STATS_ENABLED": "0",
        # On every system, this makes Ray use the loopback address.
        "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0",
    }
    command = [sys.executable, __file__, str(workers)]
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1])


def test_a_simulation_computes_the_mean_without_any_node_config(tmp_path):
    assert run(NODES, tmp_path) == {"model": pytest.approx([3.0, 3.0], abs=1e-5)}


def test_a_simulation_with_too_few_workers_fails_instead_of_hanging(tmp_path):
    assert "runs 1 of 3 nodes at a time" in run(1, tmp_path)["error"]


if __name__ == "__main__":
    simulate(int(sys.argv[1]))
