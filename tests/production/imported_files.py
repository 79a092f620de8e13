"""Imports of files as other tools write them."""
import datetime
from typing import Any

import bson

from nodes_of_test import Node, driver
from site_of_test import Site

TEN = datetime.datetime(2024, 3, 4, 10)


class Imports:
    def __init__(self, site: Site, file: str) -> None:
        self.site = site
        self.file = file
        self.node = Node(site, "node").start()
        self.collection = driver(site, self.node).shop.rows

    def check(self, text: str, expected: list[Any], *options: str, says: str = "", fails: bool = False) -> None:
        """Without `says`, there must be no warning."""
        self.collection.delete_many({})
        rejected = self.site.work / f"{self.file}.rejected"
        rejected.unlink(missing_ok=True)
        (self.site.work / self.file).write_text(text, encoding="utf-8")
        done = self.site.attempt("import", "shop.rows", self.file, "--create", "--proxy", self.node.address, *options)
        stored = list(self.collection.find({}, {"_id": False}).sort("_id"))
        assert stored == expected and (done.returncode != 0) == fails, f"{stored} {done.stderr}"
        said = done.stderr + (rejected.read_text(encoding="utf-8") if rejected.exists() else "")
        assert says in said if says else "warning" not in said, said


def have_times_with_offsets(site: Site) -> None:
    imports = Imports(site, "rows.csv")
    times = ["2024-03-04T10:00:00+00:00", "2024-03-04 11:00:00+01", "2024-03-04T04:30:00.000000-0530", "2024-03-04T10:00:00Z"]
    table = "\n".join(["at", *times])
    imports.check(table, [{"at": TEN}] * 4, says="--types at:string")
    imports.check(table, [{"at": time} for time in times], "--types", "at:string")
    imports.check(f"_id\n{times[0]}\n{times[1]}", [{}, {}], says="--types _id:date")
    imports.check("at,day\n2024-03-04T10:00:00Z,2024-03-04", [{"at": TEN, "day": "2024-03-04"}])
    imports.check("at\n2024-03-04 10:00:00", [{"at": "2024-03-04 10:00:00"}], says="in UTC: --types at:date")
    imports.check("at\n2024-03-04 10:00:00", [{"at": TEN}], "--types", "at:date")
    imports.check(f'n,at\n1,"{times[0]}"', [{"n": 1, "at": times[0]}], says="--types at:date")


def have_an_index_without_a_heading(site: Site) -> None:
    imports = Imports(site, "rows.csv")
    imports.check(",name\n0,Ann\n", [{"column1": 0, "name": "Ann"}], says="--rename column1=NAME")
    imports.check('"","n"\n"1",5\n', [{"row": 1, "n": 5}], "--rename", "column1=row", "--types", "row:int")
    imports.check('"","name"\n"","Ann"\n', [{"name": "Ann"}])
    imports.check("n,name,\n1,Doe,Ann\n", [], says="has no column", fails=True)


def have_dots_and_brackets_in_headings(site: Site) -> None:
    imports = Imports(site, "rows.csv")
    imports.check("No.,a.b\n1,2\n", [{"No": {"": 1}, "a": {"b": 2}}], says="--rename 'No.=NAME'")
    imports.check('"No., old",a.b\n1,2\n', [{"number": 1, "a": {"b": 2}}], "--rename", "No., old=number")
    imports.check("a,b\n1,2\n", [], "--rename", "c=d", says="no column c", fails=True)
    imports.check("tags[0],n.0\nx,1\n", [{"tags[0]": "x", "n": {"0": 1}}], says="--arrays")
    imports.check("t[1],t[0],t[2],items.0.n,m[0][0],sales.2024\nb,a,,1,2,3\nb,,,,,\n",
                  [{"t": ["a", "b"], "items": [{"n": 1}], "m": [[2]], "sales": {"2024": 3}}, {"t": [None, "b"]}], "--arrays")
    imports.check("t[0],t[99999999999]\n1,2\n", [], "--arrays", says="without a gap", fails=True)
    options = ("--arrays", "--rename", "No.=n", "--types", "n:int")
    imports.check("No.,t[0]\nseven,a\n", [], *options, says="seven", fails=True)
    corrected = (site.work / "rows.csv.rejected").read_text(encoding="utf-8").replace("seven", "7")
    imports.check(corrected, [{"n": 7, "t": ["a"]}], *options)


def have_the_syntax_of_shells(site: Site) -> None:
    imports = Imports(site, "rows.json")
    oid = bson.ObjectId()
    values = {
        f'ObjectId("{oid}")': oid, "ISODate('2024-03-04T10:00:00.000Z')": TEN, "ISODate('2024-03-04T10:00:00')": TEN,
        "new Date(1709546400000)": TEN, "NumberLong(9007199254740993)": 2**53 + 1, "Long('-5')": -5, "NumberInt(3)": 3,
        "Decimal128('1.10')": bson.Decimal128("1.10"), "Timestamp(1, 2)": bson.Timestamp(1, 2), "-Infinity": float("-inf"),
        "Timestamp({ t: 1, i: 2 })": bson.Timestamp(1, 2), 'BinData(128, "YQ==")': bson.Binary(b"a", 128), "MinKey": bson.MinKey(),
        "Binary.createFromBase64('YQ==', 0)": b"a", "HexData(0, '61')": b"a", r"/^a\d/i": bson.Regex(r"^a\d", "i"),
        f"DBRef('c', ObjectId('{oid}'))": bson.DBRef("c", oid), "'ObjectId(1)'": "ObjectId(1)", '{"$numberLong": "7"}': 7}
    text = "".join(f"{{v: {value}}}\n" for value in values)
    imports.check(text, [], says="--legacy", fails=True)
    imports.check(text, [{"v": value} for value in values.values()], "--legacy")
