"""Real English text: the descriptions of Debian's packages, which their maintainers wrote."""
import re
import subprocess


def package_texts(only_installed: bool = False) -> list[dict[str, str]]:
    """The package index usually has only the title. Installed packages have a body too."""
    commands = [["dpkg-query", "--status"]] if only_installed else [["apt-cache", "dumpavail"], ["dpkg-query", "--status"]]
    packages = {}
    for command in commands:
        for record in subprocess.check_output(command).decode(errors="replace").split("\n\n"):
            name, text = re.search(r"^Package: (.*)", record, re.M), re.search(r"^Description: (.*)((?:\n .*)*)", record, re.M)
            if name and text:
                packages[name[1]] = {"name": name[1], "title": text[1], "body": text[2]}
    return [packages[name] for name in sorted(packages)]
