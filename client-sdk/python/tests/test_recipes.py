"""Two steps of each recipe through real services, and the formulas against PyTorch's own derivatives.

No assertion depends on the size of real noise, or on time.
"""

import math
from importlib import import_module
from types import SimpleNamespace
from zlib import crc32

import pytest
import torch

from recipes import core, npo, short
from recipes.__main__ import RECIPES
from recipes.banks import POOLED, Bank, run_jointly, start_services
from recipes.core import Noisy, Plan, Table, Term, read_weights
from recipes.experiments.mimo import TwoModalities, invent_rows, measure_losses
from recipes.language import Text, cross_entropy, generate, predict, score
from recipes.methods import epic, ilu, mimo, palette, spunge, wagle
from recipes.tiny import Tiny
from recipes.trial import TOLERANCE, Trial, count_weights, measure_gap

torch.set_num_threads(1)
VOCABULARY = 61
#: With this seed, ALRIGHT takes one step on each loss.
PLAN = Plan(steps=2, rate=1e-2, seed=1)
MODEL = Tiny(VOCABULARY, length=12, width=8).double()
TEXTS = [Text((1, 2, 3), (4,)), Text((5,), (6, 7, 8)), Text((9, 1), (2, 2))]
NETWORK, FEATURES = TwoModalities(0), invent_rows(10, 0)


def encode(text):
    return tuple(crc32(word.encode()) % VOCABULARY for word in text.split())


def list_runs(plan):
    def train_mimo(bank):
        return mimo.train(bank.job, NETWORK, bank.take(FEATURES), measure_losses, (0, 0), plan)

    multimodal = short.ShortRun(train_mimo, count_weights(NETWORK), 2 * plan.steps)
    return short.list_runs(MODEL, encode, plan) | {"mimo": multimodal}


RUNS = list_runs(PLAN)
SUMS_OVER_ROWS = ["wagle", "spunge", "r2mu", "alright", "eopd", "epic", "linc"]


@pytest.fixture(scope="module")
def services():
    with start_services() as running:
        yield running


def fake_noisy_job():
    """Returns a job of one bank whose noise is zero."""
    return SimpleNamespace(
        kind="sum",
        spec={"dim": count_weights(MODEL), "max_abs": core.MAX_TOTAL},
        _noise={"unit": "record", "mechanism": "gaussian", "clip": core.CLIP},
        sum=lambda values: SimpleNamespace(values=values),
    )


def minimise(start, loss):
    model = core.clone(start)
    optimizer = torch.optim.Adam(model.parameters(), PLAN.rate, eps=core.ADAM_EPSILON)
    for _ in range(PLAN.steps):
        optimizer.zero_grad()
        loss(model).backward()
        optimizer.step()
    return model


@pytest.mark.parametrize("name", RUNS)
def test_every_bank_ends_at_the_pooled_twin(services, name):
    trial = Trial(0, services)
    result = trial.run_jointly(*RUNS[name])
    assert result is not None and trial.gap < TOLERANCE / 100
    if name == "mirage":
        assert result[0, 0] == len(short.CUSTOMERS)
    else:
        start = list_runs(Plan(0, PLAN.rate))[name].part(POOLED)
        assert measure_gap(result, start) > TOLERANCE


@pytest.mark.parametrize("name", SUMS_OVER_ROWS)
def test_banks_agree_with_real_noise(services, name):
    first, *others = run_jointly(services, *RUNS[name], epsilon=1.0)
    assert [measure_gap(first, other) for other in others] == [0, 0]


@pytest.mark.parametrize("name", [name for name in RUNS if name not in SUMS_OVER_ROWS])
def test_other_methods_refuse_noise_before_they_use_the_job(name):
    with pytest.raises(ValueError, match="noise per row does not cover"):
        RUNS[name].part(Bank(Noisy(object(), 1.0), 0, 1))


def unlearn_texts(job, model=MODEL, texts=TEXTS, total=9, steps=2, rate=0.01, **options):
    table = Table(texts, total)
    return wagle.unlearn(job, model, table, table, Plan(steps, rate), **options)


@pytest.mark.parametrize(
    "other",
    [{"model": Tiny(VOCABULARY, 12, width=8, seed=1).double()}, {"total": 3}, {"steps": 1}],
)
def test_banks_that_disagree_get_no_model(other):
    def unlearn(bank):
        with pytest.raises(ValueError, match="the banks disagree"):
            unlearn_texts(bank.job, **(other if bank.index == 1 else {}))

    with start_services() as own:
        run_jointly(own, unlearn, count_weights(MODEL), 4)


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        ({"stop_at": 0.1}, "noise per row does not cover"),
        ({"stop_at": 10}, "stop_at is 10"),
        ({"share": -1}, "share is -1"),
        ({"steps": -1}, "cannot train"),
        ({"total": 0}, "total is 0"),
        ({"texts": [Text((1, 2))]}, "empty prompt or answer"),
        ({"texts": [Text((), (1, 2))]}, "empty prompt or answer"),
        ({"model": core.clone(MODEL).half()}, "half precision"),
    ],
)
def test_bad_arguments_are_refused_before_any_sum(wrong, words):
    job = fake_noisy_job()
    del job.sum
    with pytest.raises(ValueError, match=words):
        unlearn_texts(Noisy(job, 1.0), **wrong)


def test_noise_without_clipping_is_refused():
    with pytest.raises(ValueError, match="no row is clipped"):
        core.add_gradients(fake_noisy_job(), MODEL, [Term(POOLED.take(TEXTS), cross_entropy)])


def test_one_row_moves_the_sum_by_the_clipped_norm():
    def add(rows):
        term = Term(Table(rows, 10), cross_entropy, weight=1000)
        return 10 * core.add_gradients(Noisy(fake_noisy_job(), 0.5), core.clone(MODEL), [term])

    assert float((add(TEXTS) - add(TEXTS[1:])).norm()) == pytest.approx(0.5, rel=1e-4)


def test_a_wide_clip_keeps_the_weights_of_the_terms():
    terms = [Term(Table(TEXTS, 3), cross_entropy), Term(Table(TEXTS[:1], 2), score, 0.3)]
    clipped = core.add_gradients(Noisy(fake_noisy_job(), 50), core.clone(MODEL), terms)
    assert measure_gap(clipped, core.add_gradients(None, MODEL, terms)) < 1e-4


def test_a_loss_of_the_whole_batch_is_refused():
    term = Term(POOLED.take(TEXTS), lambda model, texts: score(model, texts).mean())
    with pytest.raises(ValueError, match="one value for each row"):
        core.add_gradients(None, MODEL, [term])


def test_scores_and_draws_ignore_other_rows():
    for text, scored, written in zip(
        TEXTS, score(MODEL, TEXTS), generate(MODEL, TEXTS, 3, 0), strict=True
    ):
        logits = MODEL(torch.tensor([text.prompt + text.answer])).logits[
            0, len(text.prompt) - 1 : -1
        ]
        loss = torch.nn.functional.cross_entropy(logits, torch.tensor(text.answer), reduction="sum")
        assert torch.isclose(scored, -loss) and generate(MODEL, [text], 3, 0) == [written]
    drawn = [
        row for index in range(3) for row in Bank(None, index, 3).take(range(99)).sample(20, 0).rows
    ]
    assert sorted(drawn) == POOLED.take(range(99)).sample(20, 0).rows


def test_unlearning_stops_at_the_wanted_accuracy(services):
    known = generate(MODEL, TEXTS, 2)

    def unlearn(bank, steps=2, stop_at=0.9):
        return npo.unlearn(
            bank.job, MODEL, bank.take(known), bank.take(TEXTS), Plan(steps, 0.1), stop_at=stop_at
        )

    stopped = run_jointly(services, unlearn, count_weights(MODEL), 4)[0]
    assert measure_gap(stopped, unlearn(POOLED, steps=1, stop_at=None)) < TOLERANCE


def test_ilu_minimises_the_squared_derivative():
    def loss(model):
        factor = torch.ones((), dtype=torch.float64, requires_grad=True)
        plain = predict(model, TEXTS)
        scaled = -plain._replace(logits=factor * plain.logits).score().sum(1) / plain.mask.sum(1)
        (slope,) = torch.autograd.grad(scaled.mean(), factor, create_graph=True)
        ratio = (score(model, TEXTS[:1]) - score(MODEL, TEXTS[:1]).detach()).exp()
        return (
            20 * (1 + ratio**0.1).log().mean()
            + cross_entropy(model, TEXTS[1:]).mean()
            + 3 * slope**2
        )

    tables = map(POOLED.take, (TEXTS[:1], TEXTS[1:], TEXTS))
    assert (
        measure_gap(ilu.unlearn(None, MODEL, *tables, PLAN, strength=3), minimise(MODEL, loss))
        < 1e-8
    )


def test_mimo_minimises_the_smooth_maximum():
    def loss(model):
        means = measure_losses(model, FEATURES).mean(0)
        return means[0] + 10 * 0.1 * (means[1:] / 0.1).logsumexp(0)

    assert measure_gap(RUNS["mimo"].part(POOLED), minimise(NETWORK, loss)) < 1e-8


def test_wagle_changes_only_its_share():
    model = wagle.unlearn(
        None, MODEL, POOLED.take(TEXTS[:1]), POOLED.take(TEXTS[1:]), PLAN, share=0.1
    )
    assert (read_weights(model) != read_weights(MODEL)).sum() == round(count_weights(MODEL) / 10)


def test_ties_trims_elects_and_averages():
    changes = torch.tensor([[4.0, -3, 1, 2], [2, 5, 3, 1]])
    assert spunge.merge(changes, 0.75).tolist() == [3, 5, 3, 2]


def test_epic_keeps_both_edges():
    trace = epic.Trace((0,), tuple((number,) for number in range(1, 7)), (9,))
    assert epic.condense(trace, 0.5) == Text((0,), (1, 5, 6, 9))
    assert epic.condense(trace, 0) == Text((0,), (9,))


def test_map_finds_the_multiplier_or_reports_the_floor():
    prompts = POOLED.take([Text((0,), key=key) for key in range(2)])

    def align(floor):
        return palette.align(
            None, MODEL, prompts, lambda text: [text.key], [floor], Plan(200, 0.1), length=1
        )

    assert float(align(0.8)) == pytest.approx(math.log(4), abs=1e-3)
    assert align(1.1) is None


def test_every_experiment_can_be_imported():
    assert all(callable(import_module(f"recipes.experiments.{name}").run) for name in RECIPES)
