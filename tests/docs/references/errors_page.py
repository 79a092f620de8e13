"""docs/reference/errors.md"""
import re
from pathlib import Path

import error_sources
from error_sources import Constant, MistakeCodes, MongoCode, Reason
from failure import CannotGenerate
from markup import code, page, prose, sentence, table

IDEA = ("A gRPC client gets a [code](#grpc-codes) that says what to do next, and often a [reason](#reasons) that says what happened. "
        "MongoDB's drivers get [MongoDB's codes](#mongodbs-codes). Programs end with an [exit code](#exit-codes).")

# Words for the constants that have no comment of their own.
REPEATS = {"Nothing": "", "Command": "the command", "Transaction": "the transaction", "NotTheStream": "no; the stream cannot resume"}
FLAWS = {"Count": "wrong number of operands", "Form": "wrong form", "Conflict": "conflict", "Unknown": "unknown name",
         "Missing": "missing operand", "Type": "wrong type", "NotWhole": "not a whole number", "Value": "wrong value", "Empty": "empty",
         "EmptyPart": "empty part", "LastDot": "ends with a dot", "Dollar": "begins with `$`", "Dot": "has a dot",
         "Place": "wrong place in the pipeline"}
# proto/terrane/v1/access.proto describes these.
ACCESS_CODES = {"Unauthenticated": "the client has not logged in, or its login is not valid",
                "PermissionDenied": "the user's roles do not allow the call"}


def words(constant: str) -> str:
    """BadSyntax becomes "bad syntax"."""
    return " ".join(word if word == "JavaScript" else word.lower() for word in re.findall(r"JavaScript|[A-Z][a-z0-9]*", constant))


def grpc_name(constant: str) -> str:
    return words(constant).upper().replace(" ", "_")


def words_for(constant: str, known: dict[str, str]) -> str:
    if constant not in known:
        raise CannotGenerate(f"tests/docs/references/errors_page.py has no words for k{constant}. Add them")
    return known[constant]


def grpc_section(source: Path, reasons: list[Reason]) -> list[str]:
    meanings = {grpc_name(name): text for name, text in (error_sources.read_general_codes(source) | ACCESS_CODES).items()}
    plain = sorted(name for name in {*meanings, *(name for reason in reasons for name in reason.codes)} if not meanings.get(name))
    return ["## gRPC codes", table(["code", "meaning"], [(code(name), prose(text)) for name, text in meanings.items() if text]),
            f"These codes mean what their names say: {', '.join(map(code, plain))}."]


def reasons_section(reasons: list[Reason]) -> list[str]:
    rows = [(code(reason.name), " or ".join(map(code, reason.codes)),
             prose(f"{sentence(reason.meaning)} {reason.note}" if reason.note else reason.meaning)) for reason in reasons]
    return ["## Reasons",
            "The details of a gRPC status hold the reason, in a `terrane.v1.ErrorDetail` "
            "([common.proto](../../proto/terrane/v1/common.proto)). Some reasons occur only between servers.",
            table(["reason", "code", "meaning"], rows)]


def describe_kinds(kinds: dict[str, Constant]) -> dict[str, str]:
    described = {}
    comment = ""
    for name, kind in kinds.items():
        comment = comment if kind.comment == "likewise" else kind.comment
        described[name] = f"{words(name)} ({prose(comment)})" if comment else words(name)
    return described


def mongo_section(codes: list[MongoCode], kinds: dict[str, str]) -> list[str]:
    def cause(group: str, constant: str) -> str:
        return kinds[constant] if group == "Kind" else code(constant) if group == "Detail" else f"any other {code(grpc_name(constant))}"

    rows = [(str(one.number), code(one.name or f"Location{one.number}"),
             ", ".join(cause(*pair) for pair in one.causes) or ("" if one.name else words(one.constant)), words_for(one.repeat, REPEATS))
            for one in codes]
    return ["## MongoDB's codes",
            "The codes mean what they mean in MongoDB. The third column names Terrane's errors that become this code, "
            "unless the command chooses another one. An error that fits no row gets 96.",
            "The last column says what a driver may run again; the labels of the error tell it so. "
            "After `OUTCOME_FORGOTTEN` the transaction may have committed, so the label is `UnknownTransactionCommitResult`.",
            table(["code", "name", "cause", "may be repeated"], rows)]


def mistakes_section(mistakes: list[MistakeCodes]) -> list[str]:
    def described(flaw: str, number: int, operand: str) -> str:
        which = f" (operand {operand})" if operand.isdigit() else f" ({code(operand)})" if operand else ""
        return f"{number} {words_for(flaw, FLAWS)}{which}"

    rows = [(", ".join(code(name) if name.startswith("$") else name for name in row.subjects) or "any stage or expression",
             "; ".join(described(*one) for one in row.codes)) for row in mistakes]
    return ["### Mistakes in stages and expressions",
            "Drivers get these codes if the cluster's setting `compatibility` is `mongodb`. The first entry that fits a mistake counts.",
            table(["mistake in", "codes"], rows)]


def exit_section(source: Path) -> list[str]:
    def meaning(name: str, constant: Constant) -> str:
        return prose(constant.comment) or words(name.removeprefix("Exit"))

    general = error_sources.read_enum(source, "src/common/runtime/process.h", "enum ExitCode : int")
    rows = [(constant.number, meaning(name, constant)) for name, constant in general.items()]
    rows += [(constant.number, f"only `terrane-mongod`: {meaning(name, constant)}")
             for name, constant in error_sources.read_mongod_exit_codes(source).items()]
    return ["## Exit codes",
            "A `terrane` command ends with 0, 1 or 2. The code 2 also means that an argument names something that does not exist. "
            "An interrupted command ends with 128 plus the number of the signal, which is 130 for Ctrl-C. "
            "The other codes are those of servers.",
            table(["code", "meaning"], [(str(number), text) for number, text in sorted(rows)])]


def write(source: Path) -> str:
    reasons = error_sources.read_reasons(source)
    kinds = describe_kinds(error_sources.read_enum(source, "src/common/base/error_kind.h", "enum class ErrorKind : uint8_t"))
    return page("Errors", IDEA, "the definitions of the errors in `src/` and `proto/`",
                [*grpc_section(source, reasons), *reasons_section(reasons), *mongo_section(error_sources.read_mongo_codes(source), kinds),
                 *mistakes_section(error_sources.read_mistake_codes(source)), *exit_section(source)])
