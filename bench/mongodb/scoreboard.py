"""Prints the results as Markdown tables, judges them, and keeps them as rows of bench-report.json."""
import statistics

LARGEST_RATIO = 10  # in the geometric mean, so that no single row carries it


class Scoreboard:
    def __init__(self, least: float, mean: float) -> None:
        self.rows: list[dict[str, str | float]] = []
        self.failures: list[str] = []
        self._least, self._mean = least, mean
        self._title = self._peer = ""
        self._ratios: dict[str, float] = {}

    def begin_table(self, title: str, peer: str) -> None:
        self._title, self._peer, self._ratios = title, peer, {}
        print(f"\n{title}\n\n| work | Terrane | {peer} | times faster |\n|---|--:|--:|--:|", flush=True)

    def add(self, name: str, ours: float, theirs: float, unit: str, note: str = "") -> None:
        """More is better if the unit is "/s". Otherwise less is better."""
        ratio = self._ratios[name] = ours / theirs if unit == "/s" else theirs / ours
        digits = 0 if unit == "/s" else 1
        remark = f" ({note})" if note else ""
        print(f"| {name}{remark} | {ours:,.{digits}f} {unit} | {theirs:,.{digits}f} {unit} | {ratio:.3g} |", flush=True)
        self._keep(name, ours, unit, limit=float(theirs), limit_name=self._peer, note=f"{ratio:.3g} times faster{remark}")
        if ratio < self._least:
            self.failures.append(f"{name}: {ratio:.3g} is below --least {self._least:g}")

    def fault(self, name: str, what: str) -> None:
        print(f"| {name} | {what} | | fault |", flush=True)
        self._keep(name, 1, "fault", note=what)
        self.failures.append(f"{name}: {what}")

    def end_table(self) -> None:
        ratios = self._ratios
        if not ratios:
            return
        worst = min(ratios, key=lambda name: ratios[name])
        mean = statistics.geometric_mean(min(ratio, LARGEST_RATIO) for ratio in ratios.values())
        note = f"{sum(ratio < 1 for ratio in ratios.values())} of {len(ratios)} rows below 1; worst {ratios[worst]:.3g} ({worst})"
        print(f"\ngeometric mean {mean:.2f}; {note}", flush=True)
        self._keep("geometric mean", mean, "times faster", note=note)
        if mean < self._mean:
            self.failures.append(f"{self._title}: the geometric mean {mean:.2f} is below --mean {self._mean:g}")

    def _keep(self, name: str, value: float, unit: str, **more: str | float) -> None:
        self.rows.append({"section": self._title, "what": name, "value": float(value), "unit": unit, **more})
