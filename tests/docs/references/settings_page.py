"""docs/reference/settings.md"""
import json
from collections.abc import Iterator

from markup import code, link, page, prose, sentence, table
from programs import Programs
from server_help import Setting, read_settings

IDEA = ("Each server has settings of its own, which it reads when it starts. Further settings hold for the whole cluster. "
        "[Configuration](configuration.md) explains how to give them, and which defaults depend on the machine.")
RULES = ("A server's setting `max-hold` is also the option `--max-hold` and the variable `TERRANE_MAX_HOLD`. "
         "A setting without a default is empty, or is a switch that is off.")

SERVE, META, SHARD, PROXY = "terrane serve", "terrane-meta", "terrane-shard", "terrane-proxy"
SECTIONS = {
    "Every server": "",
    SERVE: "A node runs a metadata service, a shard and a proxy. So it also has the settings of the next four sections, "
           "unless their rows say otherwise.",
    f"{META} and {SHARD}": "",
    META: "",
    SHARD: "",
    PROXY: "",
    "For tests": "",
}
CLUSTER = "Settings of the whole cluster"

Servers = dict[str, dict[str, Setting]]  # by server and name


def sections_of(name: str, owners: list[str]) -> list[str]:
    """`owners` are the servers that have the setting with the same meaning."""
    if name.startswith("test-"):
        return ["For tests"]
    if owners == [SERVE, META, SHARD, PROXY]:
        return ["Every server"]
    separate = [owner for owner in owners if owner != SERVE]
    return [f"{META} and {SHARD}"] if separate == [META, SHARD] else separate or [SERVE]


def default_of(name: str, owners: list[str], servers: Servers) -> str:
    """The default of the last owner, then those that differ from it."""
    shown = {owner: "required" if servers[owner][name].required else code(servers[owner][name].default) for owner in owners}
    usual = shown[owners[-1]]
    others = [f"{code(owner)}: {default or 'none'}" for owner, default in shown.items() if default != usual]
    return "; ".join([usual or "none", *others]) if others else usual


def restriction(name: str, owners: list[str], servers: Servers) -> str:
    if name.startswith("test-"):
        return "" if len(owners) == len(servers) else f"Only for {' and '.join(map(code, owners))}."
    if SERVE in owners:
        return ""
    return f"{code(SERVE)} has {link('its own', SERVE)}." if name in servers[SERVE] else f"Not for {code(SERVE)}."


def server_sections(servers: Servers) -> Iterator[str]:
    owners_of: dict[tuple[str, str], list[str]] = {}
    for server, settings in servers.items():
        for setting in settings.values():
            owners_of.setdefault((setting.name, setting.meaning), []).append(server)
    rows: dict[str, list[list[str]]] = {title: [] for title in SECTIONS}
    for (name, meaning), owners in owners_of.items():
        text = f"{sentence(prose(meaning))} {restriction(name, owners, servers)}".rstrip()
        for title in sections_of(name, owners):
            rows[title].append([code(name), default_of(name, owners, servers), text])
    for title, note in SECTIONS.items():
        yield from [f"## {title}", note, table(["setting", "default", "meaning"], rows[title])]


def cluster_section(programs: Programs) -> list[str]:
    """Only a running cluster lists these settings."""
    with programs.new_cluster() as directory:
        known = json.loads(programs.output("terrane", "settings", "list", "--json", "--deadline", "60s", "--dir", str(directory)))["known"]
    rows = []
    for setting in known:
        default, value = setting.get("default_value", ""), setting.get("value", "")
        shown = code(default) if value == default else f"{code(default) or 'none'}; new cluster: {code(value)}"
        rows.append([code(setting["name"]), shown, prose(setting["description"])])
    return [f"## {CLUSTER}",
            "`terrane settings set NAME VALUE` changes one of these without a restart. `terrane settings reset NAME` restores its default. "
            "A new cluster of `terrane serve` begins with other values for some of them.",
            table(["setting", "default", "meaning"], rows)]


def write(programs: Programs) -> str:
    servers = {server: read_settings(programs, "terrane-node" if server == SERVE else server) for server in (SERVE, META, SHARD, PROXY)}
    contents = "\n".join(f"- {link(title, title)}" for title in [*SECTIONS, CLUSTER])
    return page("Settings", IDEA, "the help of the servers and from `terrane settings list`",
                [contents, RULES, *server_sections(servers), *cluster_section(programs)])
