"""The generator stops at anything that it does not understand, so that no page silently lacks an entry."""
import re


class CannotGenerate(Exception):
    pass


def match_whole(pattern: str, text: str, where: str) -> re.Match[str]:
    """Matches all of `text`; a dot also matches a newline. `where` names the file or program that the text is from."""
    match = re.fullmatch(pattern, text, re.S)
    if match is None:
        raise CannotGenerate(f"{where}: cannot parse {text[:300]!r}. Use the usual form, or extend tests/docs/references")
    return match


def match_all(pattern: str, text: str, where: str) -> list[re.Match[str]]:
    """Splits `text` into one or more matches. Only commas and white space may stand between them."""
    entry = re.compile(rf"[\s,]*(?:{pattern})[\s,]*")
    matches: list[re.Match[str]] = []
    position = 0
    while position < len(text) or not matches:
        matches.append(entry.match(text, position) or match_whole(entry.pattern, text[position:], where))
        position = matches[-1].end()
    return matches
