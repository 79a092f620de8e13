"""docs/reference/metrics.md"""
from pathlib import Path

from failure import CannotGenerate
from markup import code, page, prose, table
from metric_sources import read_metrics

IDEA = ("Each server gives these metrics to Prometheus at `/metrics` of its `http-listen`; [Monitoring](../operations/monitoring.md) "
        "shows how to collect them. A node has the metrics of all its services. Some metrics appear only after an event, "
        "such as the first request or the first backup.")

# Title, the beginnings of the names, and a note. The longest beginning that fits a name decides.
SECTIONS = [
    ("Every server", ("process_", "terrane_build_", "terrane_certificate_", "terrane_clock_"),
     "Only a server with TLS has the metric of its certificate."),
    ("The cluster", ("terrane_cluster_",), "Only the leader of the metadata service has these."),
    ("Proxies", ("terrane_proxy_",), ""),
    ("Shards", ("terrane_shard_",), "Each replica of a shard has these."),
    ("Replicas", ("terrane_raft_", "terrane_replica_"), "Each replica of a shard or of the metadata service has these."),
    ("Leaders", ("terrane_raft_member_",), "The leader of a shard or of the metadata service has these for the members of its group."),
]


def section_of(name: str) -> str:
    fitting = [(len(prefix), title) for title, prefixes, _ in SECTIONS for prefix in prefixes if name.startswith(prefix)]
    if not fitting:
        raise CannotGenerate(f"the metric {name} fits no section. Add one to tests/docs/references/metrics_page.py")
    return max(fitting)[1]


def write(source: Path) -> str:
    metrics = read_metrics(source)
    parts = []
    for title, _, note in SECTIONS:
        rows = [(code(metric.name), metric.type, ", ".join(map(code, metric.labels)), prose(metric.meaning))
                for metric in metrics if section_of(metric.name) == title]
        if not rows:
            raise CannotGenerate(f"src/ has no metric for the section {title} of tests/docs/references/metrics_page.py")
        parts += [f"## {title}", note, table(["metric", "type", "labels", "meaning"], rows)]
    return page("Metrics", IDEA, "the definitions of the metrics in `src/`", parts)
