"""Train one model with other organisations, without sending them your rows.

A job over tables is private, with epsilon 4, unless its creator names a weaker protection and each owner consents.
A job over vectors shows their total. SECURITY.md says what each protection reveals.

```python
import numpy as np
import quorate_client as quorate

with quorate.local(parties=3) as q:
    job = q.create(quorate.Sum(dim=3, max_abs=1000, parties=3))
    sums = q.run(lambda party: party.open(job).sum(np.array([1, 2, party.index])))
print(sums[0].values, sums[0].members)
```
"""

from typing import TYPE_CHECKING, Any

from ._core import BudgetSpent, Error, JobEnded, Refused, Repeated, Unreachable, WorseModel
from .aggregator import Aggregator
from .jobs import (
    GENERATED,
    Audit,
    Average,
    Boost,
    Compare,
    Continue,
    Evaluate,
    JobSpec,
    Payments,
    Stats,
    Sum,
    Train,
    Tune,
    Vertical,
)
from .local import Local, local
from .party import Job, Party
from .results import (
    Evaluation,
    Mean,
    Model,
    Number,
    Opened,
    Part,
    PaymentScores,
    Scores,
    Statistics,
    Tuned,
)
from .risk import RiskCounts, RiskTable, count_risk, look_up_risk
from .schema import Schema
from .scorer import PaymentScorer
from .training import JoinedModel, PaymentsModel, train, train_payments

__all__ = [
    "Aggregator",
    "Audit",
    "Average",
    "Boost",
    "BudgetSpent",
    "Compare",
    "Continue",
    "Error",
    "Evaluate",
    "Evaluation",
    "Job",
    "JobEnded",
    "JobSpec",
    "JoinedModel",
    "Local",
    "Mean",
    "Model",
    "Number",
    "Opened",
    "Part",
    "Party",
    "PaymentScorer",
    "PaymentScores",
    "Payments",
    "PaymentsModel",
    "Refused",
    "Repeated",
    "RiskCounts",
    "RiskTable",
    "Schema",
    "Scores",
    "Statistics",
    "Stats",
    "Sum",
    "Train",
    "Tune",
    "Tuned",
    "Unreachable",
    "Vertical",
    "WorseModel",
    "count_risk",
    "local",
    "look_up_risk",
    "train",
    "train_payments",
]
__all__.extend(GENERATED)
globals().update(GENERATED)

if TYPE_CHECKING:
    # Type checkers cannot see the generated job classes.
    def __getattr__(name: str) -> Any: ...
