"""Makes the files in this folder with the programs that banks use. The rows are random.

The files come from XGBoost 3.4.1, pandas, openpyxl, pyarrow and LibreOffice 7.4. Under XGBoost 2.1.4 the script writes
only the model `dart-2`, because versions before 3.4 store dropout differently.
"""

import datetime as dt
import subprocess

import numpy as np
import openpyxl
import pandas as pd
import xgboost as xgb

rng, n = np.random.default_rng(1), 60
rows = pd.DataFrame({"amount": rng.lognormal(3, 1, n).round(2), "share": rng.random(n).round(2), "north": rng.random(n) < 0.5})
label = (rows.share + rows.amount / 100 + 0.4 * rows.north + rng.normal(0, 0.3, n) > 1).astype(int)
rows.loc[::7, "amount"] = np.nan
data = xgb.DMatrix(rows, label=label)
small = {"max_depth": 2, "learning_rate": 0.8, "min_child_weight": 0}


def save(name, model, scores):
    if model is not None:
        model.save_model(f"{name}.json")
    np.savetxt(f"{name}.txt", scores, fmt="%.7f")


dart = xgb.train({**small, "objective": "binary:logistic", "booster": "dart", "rate_drop": 0.5, "seed": 1}, data, 5)
save(f"dart-{xgb.__version__[0]}", dart, dart.predict(data))
if xgb.__version__.startswith("2"):
    raise SystemExit

stopped = xgb.XGBClassifier(**small, n_estimators=30, early_stopping_rounds=2, num_parallel_tree=2)
stopped.fit(rows[:40], label[:40], eval_set=[(rows[40:], label[40:])], verbose=False)
save("stopped", stopped, stopped.predict_proba(rows)[:, 1])
save("stopped-booster", stopped.get_booster(), stopped.get_booster().predict(data))
softmax = xgb.train({**small, "objective": "multi:softprob", "num_class": 2}, data, 2)
save("softmax", softmax, softmax.predict(data)[:, 1])

rows.to_csv("rows.csv", index=False)
rows.to_parquet("rows.parquet", index=False)
with pd.ExcelWriter("rows.xlsx", engine="openpyxl") as book:
    rows.to_excel(book, index=False)
    for cell in book.sheets["Sheet1"]["B"][1:]:
        cell.number_format = "0%"

lasted = [dt.timedelta(hours=hours) for hours in (36, 0.5, 0, 100.25)]
pd.DataFrame({"lasted": lasted, "target": [0, 1, 0, 1]}).astype({"lasted": "timedelta64[us]"}).to_parquet("hours.parquet")
book = openpyxl.Workbook()
book.active.append(["lasted", "began", "target"])
for row, duration in enumerate(lasted):
    book.active.append([duration, dt.time(9 + row, 30), row % 2])
book.save("hours.xlsx")
for name in ("rows", "hours"):
    for kind in ("ods", "xls"):
        subprocess.run(["soffice", "--headless", "--convert-to", kind, f"{name}.xlsx"], check=True)
