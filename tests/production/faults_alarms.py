"""A real Prometheus with the packaged rules, beside a row of the fault table."""
import json
import re
import urllib.error

from faults_machines import SickMachines
from monitoring import ALERT_RULES, fetch
from site_of_test import free_address, wait_until

# By the keys of SAYS: the alarms that tell this kind of fault. A node that has ended can tell nothing.
ALARMS = {
    "sync": {"TerraneDiskSlow", "TerraneDiskHangs"},
    "read": {"TerraneDiskHangs"},
    "damage": {"TerraneDiskDamagesData", "TerraneFileDamaged", "TerraneProcessDown"},
    "clock": {"TerraneClockWrong"},
    "names": {"TerraneNameServerFails"},
    "link": {"TerraneReplicaSilent", "TerraneGroupHasNoLeader"},
    "absent": {"TerraneProcessDown", "TerraneReplicaSilent", "TerraneGroupHasNoLeader"},
}
# These claim a cause, so they are wrong for other faults.
CAUSES: dict[str, set[str]] = {
    "TerraneDiskSlow": {"sync", "read"}, "TerraneDiskHangs": {"sync", "read"}, "TerraneDiskDamagesData": {"damage"},
    "TerraneFileDamaged": {"damage"}, "TerraneClockWrong": {"clock"}, "TerraneNameServerFails": {"names"},
    "TerraneDataLost": set(), "TerraneProofFailed": set()}
# They describe the disk of the machine that runs the benchmark.
OF_THIS_MACHINE = {"TerraneDiskFills", "TerraneDiskAlmostFull"}


class Prometheus:
    def __init__(self, machines: SickMachines) -> None:
        site = machines.site
        targets = [f"{machines.network.addresses[name]}:7480" for name in machines.names]
        (site.work / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "5s", "evaluation_interval": "5s"}, "rule_files": [str(ALERT_RULES)],
            "scrape_configs": [{"job_name": "terrane", "static_configs": [{"targets": targets}]}]}))
        self.address = free_address()
        site.spawn(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={self.address}"],
                   "prometheus.log")
        wait_until(self.sees_all, "Prometheus has the metrics of all nodes")

    def sees_all(self) -> bool:
        try:
            page = fetch(f"http://{self.address}/api/v1/query?query=terrane_clock_suspect")
        except urllib.error.URLError:
            return False
        return len(re.findall('"instance"', page)) == 3

    def alarms(self, *states: str) -> set[str]:
        alerts = json.loads(fetch(f"http://{self.address}/api/v1/alerts"))["data"]["alerts"]
        return {alert["labels"]["alertname"] for alert in alerts if alert["state"] in states} - OF_THIS_MACHINE

    def wrong_alarms(self, says: str) -> set[str]:
        return {alarm for alarm in self.alarms("firing") if says not in CAUSES.get(alarm, {says})}
