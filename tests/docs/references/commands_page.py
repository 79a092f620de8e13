"""docs/reference/commands.md"""
from collections.abc import Iterator

from command_help import Command, Mongod, Row, read_command, read_commands, read_mongod
from markup import block, code, link, page, prose, sentence, table
from programs import Programs

IDEA = ("These are all commands of `terrane`, as `terrane COMMAND --help` describes them, and the options of "
        "[`terrane-mongod`](#terrane-mongod). Other pages say [how a command finds its cluster](configuration.md#the-terrane-command) "
        "and list the [exit codes](errors.md#exit-codes).")
NOTES = {"terrane serve": "It takes all [settings of a node](settings.md) as options. It does not take the options of every command."}


def arguments(rows: list[Row], title: str = "argument") -> str:
    return table([title, "meaning"], [(code(name), prose(text)) for name, text in rows]) if rows else ""


def overview(group: Command) -> str:
    def links(names: str) -> str:
        return ", ".join(link(code(name), f"{group.name} {name}") for name in names.split(", "))

    return table(["command", "purpose"], [(links(names), prose(text)) for names, text in group.rows])


def section(command: Command) -> Iterator[str]:
    yield f"{'#' * (len(command.words) + 1)} {command.name}"
    yield sentence(prose(command.about))
    yield NOTES.get(command.name, "")
    if command.is_group:
        yield overview(command)
        advice, colon, line = command.hint.partition(": terrane ")
        yield f"{prose(advice)}: {code('terrane ' + line)}" if colon else prose(command.hint)
    else:
        yield f"Usage: {code(command.usage)}"
        yield arguments(command.rows)
    if command.examples:
        yield block(command.examples)
    for below in command.below:
        yield from section(below)


def mongod_section(mongod: Mongod) -> list[str]:
    return ["## terrane-mongod", f"{sentence(prose(mongod.about))} It has a [guide](../guide/mongod.md).", f"Usage: {code(mongod.usage)}",
            arguments(mongod.options, "option"), f"These options are accepted and have no effect: {', '.join(map(code, mongod.ignored))}."]


def write(programs: Programs) -> str:
    root = read_commands(programs)
    completion = read_command(programs, ["completion"])  # `terrane --help` does not list it
    root.rows.append(("completion", "Complete commands in bash"))
    root.below.append(completion)
    return page("Commands", IDEA, "the help of the programs",
                [overview(root), "## Options of every command", arguments(completion.common, "option"),
                 *(part for command in root.below for part in section(command)), *mongod_section(read_mongod(programs))])
