import numpy as np
from flwr.app import Array, ArrayRecord
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

from quorate_client import Aggregator, flower

app = ServerApp()


@app.main()
def main(grid, context):
    plain = FedAvg(fraction_evaluate=0.0, min_available_nodes=3, min_train_nodes=3)
    aggregator = Aggregator(context.run_config["aggregator"], token=context.run_config["token"])
    strategy = flower.Secure(plain, aggregator)
    found = strategy.start(grid, ArrayRecord({"w": Array(np.zeros(2))}), num_rounds=2)
    print("mean", found.arrays["w"].numpy().tolist(), flush=True)
