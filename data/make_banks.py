"""Writes the invented payments of the README and the tutorial: `python3 data/make_banks.py docs/examples`."""

import random
import sys
from pathlib import Path

#: Rows of each bank in May and in June.
ROWS = {1: (2400, 1000), 2: (1600, 600), 3: (2000, 700)}
#: Loans of each bank.
LOANS = 1200


def draw_payment(draw: random.Random, bank: int, month: int, day: int = 0) -> str:
    """Returns one row without its id. Two kinds of fraud begin at each bank, and reach the others on 23 May."""
    amount, age = int(2.718 ** (2 + 5 * draw.random())), 18 + int(60 * draw.random())
    sex = "female" if draw.random() < 0.5 else "male"
    channel = ("app", "branch", "web")[int(3 * draw.random())]
    hour, day = int(24 * draw.random()), day or 1 + int(28 * draw.random())
    kinds = [
        channel == "web" and amount > 700,
        channel == "web" and 40 < age < 50 and amount < 20,
        channel == "app" and hour < 4 and amount < 40,
        channel == "branch" and age > 70 and amount > 100,
        channel == "app" and 11 < hour < 15 and 150 < amount < 400,
        age < 24 and hour > 20,
    ]
    if (month, day) < (5, 23) and any(kinds) and not any(kinds[bank - 1 :: 3]):
        return draw_payment(draw, bank, month, day)
    fraud = draw.random() < (0.97 if any(kinds) else 0.001)
    return f"2026-{month:02}-{day:02},{hour},{amount},{age},{sex},{channel},{int(fraud)}"


def write_columns(folder: Path) -> None:
    """Writes three firms' columns about the same people: past loans with their outcome, and June's applicants."""
    draw, first = random.Random(2), 0
    for ending, count in (("", 2500), ("-june", 40)):
        tables = {
            "lender": ["id,income,amount" + ("" if ending else ",bad")],
            "bureau": ["id,late_payments,open_loans"],
            "network": ["id,cash_share,monthly_spend"],
        }
        for person in range(first, first + count):
            income, amount, late, loans, cash, spend = (int(100 * draw.random()) for _ in range(6))
            risk = (amount - income) / 2 + late + loans / 2 + cash - spend / 2 + 60 * draw.random()
            label = "" if ending else f",{int(risk > 165)}"
            rows = [f"{20 + income},{5 + amount}{label}", f"{late / 10},{loans / 10}", f"{cash},{10 * spend}"]
            for (name, table), row in zip(tables.items(), rows):
                if name == "lender" or draw.random() < 0.95:
                    table.append(f"c{person},{row}")
        for name, table in tables.items():
            (folder / f"{name}{ending}.csv").write_text("\n".join(table) + "\n")
        first += count


def write_loans(folder: Path) -> None:
    """Writes three banks' loans, made for small models with noise. Each bank at first takes only one of three risks."""
    draw = random.Random(3)
    for bank in range(3):
        lines = ["id,date,amount,age,purpose,job,arrears,default"]
        for row in range(LOANS):
            day = 1 + 30 * row // LOANS
            is_business, is_temporary, has_arrears = risks = [
                (risk == bank or day > 24) and draw.random() < 0.15 for risk in range(3)
            ]
            purpose = "business" if is_business else draw.choice(["car", "home"])
            job = "temporary" if is_temporary else "permanent"
            amount = 100 * round(draw.lognormvariate(4, 0.7))
            default = draw.random() < (0.9 if any(risks) else 0.02)
            cells = [amount, draw.randrange(18, 80), purpose, job, "yes" if has_arrears else "no", int(default)]
            lines.append(f"l{bank + 1}-{row},2026-04-{day:02}," + ",".join(map(str, cells)))
        (folder / f"loans-{bank + 1}.csv").write_text("\n".join(lines) + "\n")


def main() -> None:
    """Writes the tables of each bank, and of each firm of a vertical job."""
    write_columns(Path(sys.argv[1]))
    write_loans(Path(sys.argv[1]))
    draw = random.Random(1)
    for bank, counts in ROWS.items():
        for month, name, count in zip((5, 6), ("may", "june"), counts):
            rows = [f"p{bank}{month}-{row},{draw_payment(draw, bank, month)}\n" for row in range(1, count + 1)]
            header = "id,date,hour,amount,age,sex,channel,fraud\n"
            Path(sys.argv[1], f"bank-{bank}-{name}.csv").write_text(header + "".join(rows))


if __name__ == "__main__":
    main()
