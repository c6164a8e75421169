"""The short form of `make papers`. `scripts/python.sh` runs it beside the tests of PyTorch."""

import gzip
import json
import subprocess
import sys

import numpy as np
import pytest
from papers.digits import load_digits
from papers.harness import ROOT
from papers.hybrid_alpha import check_holders
from papers.report import format_change, shorten


def build_baselines():
    line = [ROOT / "scripts/tiers.py", "build", "--bench=vertical_compare", "--message-format=json"]
    built = subprocess.run(line, stdout=subprocess.PIPE, check=True).stdout.splitlines()
    (program,) = (
        message["executable"]
        for message in map(json.loads, built)
        if message.get("target", {}).get("name") == "vertical_compare"
    )
    return program


def test_every_experiment_runs_through_real_roles(tmp_path):
    line = [sys.executable, "-m", "papers", build_baselines(), "--short", "--json"]
    line += ["--out", tmp_path]
    results = json.loads(subprocess.run(line, stdout=subprocess.PIPE, check=True).stdout)
    cnn, truex, fedv, payments = results["papers"]
    pad, ddh, packed, unpacked, only_sums = (row["cost"]["traffic"] for row in cnn["rows"][:5])
    assert pad < ddh < unpacked and pad < packed < unpacked and only_sums < packed
    assert [row["is_scaled"] for row in cnn["rows"]] == [False, True, True, True, True, False]
    assert [model["real_run"]["difference"] for model in truex["figures"].values()] == [None] * 3
    ours, _, published, paillier = (row["cost"]["traffic"] for row in fedv["rows"])
    assert ours < published < paillier
    assert fedv["figures"]["scored_rows"] == 290
    assert [row["method"] for row in payments["rows"]] == [
        "by accounts (default)",
        "the paper's forest",
    ]
    assert (tmp_path / "papers.md").read_text().count("\n|") == 4 * 2 + 6 + 3 + 4 + 2
    assert (tmp_path / "papers.html").read_text().count("<svg") == 2 + 6 + 2 + 3


def test_a_baseline_with_further_holders_is_refused():
    check_holders([0] * 5 + [1] * 5, 2)
    for decrypted_rounds in ([0] * 5 + [1] * 8, [0] * 5):
        with pytest.raises(RuntimeError, match="holders decrypted, not 5 in each round"):
            check_holders(decrypted_rounds, 2)


def test_no_saving_is_rounded_up():
    changes = [format_change(ours, 1000) for ours in (2270, 1000, 321, 320, 5, 0.049)]
    assert changes == ["+127 %", "+0 %", "-67 %", "-68 %", "-99.5 %", "-99.995 %"]
    assert [shorten(value) for value in (1234567, 12.34, 0.5)] == ["1,230,000", "12.3", "0.500"]


def encode_idx(array):
    return bytes([0, 0, 8, array.ndim]) + np.array(array.shape, ">u4").tobytes() + array.tobytes()


def test_mnist_is_read_as_it_is_distributed(tmp_path):
    images = np.random.default_rng(0).integers(0, 256, (3, 28, 28), np.uint8)
    labels = np.array([7, 0, 9], np.uint8)
    (tmp_path / "train-images-idx3-ubyte.gz").write_bytes(gzip.compress(encode_idx(images)))
    (tmp_path / "train-labels.idx1-ubyte").write_bytes(encode_idx(labels))
    (tmp_path / "t10k-images-idx3-ubyte").write_bytes(encode_idx(images[:2]))
    with pytest.raises(RuntimeError, match="has no file t10k-labels-idx1-ubyte"):
        load_digits(tmp_path)
    for content, fault in [
        (encode_idx(labels), "has 2 t10k images, but 3 labels"),
        (encode_idx(labels)[:-1], "no complete IDX file"),
        (gzip.compress(encode_idx(labels))[:-9], "no complete IDX file"),
    ]:
        (tmp_path / "t10k-labels-idx1-ubyte").write_bytes(content)
        with pytest.raises(RuntimeError, match=fault):
            load_digits(tmp_path)
    (tmp_path / "t10k-labels-idx1-ubyte").write_bytes(encode_idx(labels[:2]))
    training, test = load_digits(tmp_path)
    assert (training.images[:, 0] * 64 + 33).tolist() == images.tolist()
    assert (training.labels.tolist(), test.labels.tolist()) == ([7, 0, 9], [7, 0])
