"""Tests of the comparison's own parts. They need no server."""
import itertools
import math
import re
import tempfile
import unittest
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import bson

import generate_costs
import generate_data
import recordings
from cases import Case
from codec import decode, encode
from comparison import Difference, compare
from cost_cases import COUNT, NUMBERS, POSITION, CostCase, Sizes
from cost_verdicts import CLIFF, COSTLY, MONGODB, REFUSAL, Hunt, Outcome, Times
from generate import generate
from known import Known
from promises import promises_of
from survey import Survey
from values import Document, Scalar, date, decimal, long, operators, parse, text

TWO = [{"_id": 1}, {"_id": 2}]
INDEXES = [{"name": name, "key": {name: 1}} for name in "abc"]


def case_of(verb: str, **options: Any) -> Case:
    return Case("unsharded", [], TWO, {verb: "c", **options})


def grouped(accumulator: str, *before: Document) -> Case:
    return case_of("aggregate", pipeline=[*before, {"$group": {"_id": None, "a": {accumulator: "$b"}}}])


def aspect(case: Case, *answers: Any) -> str | None:
    difference = compare(case, *({"documents": answer} if isinstance(answer, list) else answer for answer in answers))
    return difference.aspect if difference else None


class ComparisonTest(unittest.TestCase):
    def test_tells_types_apart(self) -> None:
        for other in 0.0, long(0), decimal("0"):
            self.assertEqual(aspect(case_of("find"), [{"a": 0}], [{"a": other}]), "number type")
        for pair in (1, True), (None, Scalar({"$undefined": True})), ([1, 2], [2, 1]), (long(2**53 + 1), 2.0**53):
            self.assertEqual(aspect(case_of("find"), [{"a": pair[0]}], [{"a": pair[1]}]), "result")

    def test_checks_order_only_after_a_sort_without_ties(self) -> None:
        self.assertIsNone(aspect(case_of("find", sort={"a": 1}), TWO, TWO[::-1]))
        self.assertEqual(aspect(case_of("find", sort={"a": 1, "_id": 1}), TWO, TWO[::-1]), "order")
        self.assertEqual(aspect(case_of("find"), TWO, TWO + TWO), "result")

    def test_checks_field_order_unless_an_index_covers_the_projection(self) -> None:
        case, answers = case_of("find", projection={"a": 1, "b": 1}), ([{"a": 1, "b": 1}], [{"b": 1, "a": 1}])
        self.assertEqual(aspect(case, *answers), "field order")
        self.assertIsNone(aspect(replace(case, indexes=[{"key": {"b": 1, "a": 1}}]), *answers))

    def test_allows_only_what_an_accumulator_leaves_open(self) -> None:
        self.assertIsNone(aspect(grouped("$addToSet"), [{"a": [1, 2]}], [{"a": [2.0, 1]}]))
        self.assertEqual(aspect(grouped("$push", {"$sort": {"_id": 1}}), [{"a": [1, 2]}], [{"a": [2, 1]}]), "result")
        self.assertIsNone(aspect(grouped("$sum"), [{"a": 0.1 + 0.2}], [{"a": 0.3}]))
        self.assertEqual(aspect(grouped("$sum"), [{"a": 3}], [{"a": 3.0}]), "number type")
        self.assertEqual(aspect(grouped("$sum"), [{"a": long(2**60)}], [{"a": long(2**60 + 1)}]), "result")

    def test_compares_error_codes_but_not_messages(self) -> None:
        case, error = case_of("find"), {"error": 2, "message": "a"}
        self.assertIsNone(aspect(case, error, {"error": 2, "message": "b"}))
        self.assertEqual([aspect(case, error, {"error": 9}), aspect(case, error, []), aspect(case, [], error)],
                         ["error code", "accepted", "refused"])

    def test_failed_update_may_change_documents_only_with_multi(self) -> None:
        for multi, expected in (True, None), (False, "result"):
            case = case_of("update", updates=[{"q": {"_id": 1}, "u": {}, "multi": multi}])
            self.assertEqual(aspect(case, {"error": 2, "stored": []}, {"error": 2, "stored": TWO}), expected)

    def test_rejects_cases_with_several_right_answers(self) -> None:
        for case in (case_of("find", limit=1), case_of("find", sort={"serial": 1}, skip=1), grouped("$first"),
                     grouped("$last", {"$unwind": "$b"}, {"$sort": {"_id": 1}}), case_of("delete", deletes=[{"q": {}, "limit": 1}]),
                     case_of("findAndModify", query={"serial": 1}, update={}, upsert=True)):
            self.assertIsNone(promises_of(case), case)


class ShrinkerTest(unittest.TestCase):
    def test_keeps_only_what_the_fault_needs(self) -> None:
        def faulty(case: Case) -> Document:
            if not case.documents:
                return {"error": 1}  # another difference, to which the shrinker must not switch
            return {"n": int(INDEXES[1] in case.indexes and "$gt" in operators(case.command)
                             and any(7 in document.get("b", []) for document in case.documents))}

        survey = Survey(lambda _: {"n": 0}, faulty, Known(""))
        documents = [{"_id": number, "region": 1, "b": [0, number, 1]} for number in range(12)]
        survey.run(Case("ranged", INDEXES, documents, {"count": "c", "query": {"$or": [{"a": 1}, {"b": {"$gt": 1, "$lt": 9}}]}, "skip": 1}))
        self.assertEqual([difference.case for difference in survey.unknown["result: indexed count $gt"]],
                         [Case("unsharded", [INDEXES[1]], [{"_id": 7, "b": [7]}], {"count": "c", "query": {"b": {"$gt": 1}}})])

    def test_keeps_the_sort_that_a_limit_needs(self) -> None:
        survey = Survey(lambda _: {"documents": []}, lambda case: {"documents": TWO * ("limit" in case.command)}, Known(""))
        survey.run(case_of("find", sort={"_id": 1, "a": 1}, limit=1))
        self.assertEqual(survey.unknown["result: find"][0].case.command, {"find": "c", "sort": {"_id": 1}, "limit": 1})


class KnownTest(unittest.TestCase):
    ENTRY = '[one]\nverdict = "fault"\nreason = "why"\naspects = ["result"]\ncommand = "count"\n'
    DIFFERENCE = Difference(case_of("count"), "result", {"n": 1}, {"n": 2})

    def test_matches_nothing_but_its_difference(self) -> None:
        known, found = Known(self.ENTRY + 'terrane = "2"'), self.DIFFERENCE
        self.assertEqual(known.unused([found]), [])
        self.assertIsNone(known.find(found, shrunk=False))
        others = [replace(found, aspect="order"), replace(found, terrane={"n": 3}), replace(found, mongodb={"error": 2}),
                  replace(found, case=case_of("find")), replace(found, case=replace(found.case, layout="hashed")),
                  replace(found, case=replace(found.case, indexes=INDEXES))]
        self.assertEqual(known.unused(others), ["one"])

    def test_refuses_wide_or_misspelt_entries(self) -> None:
        for rest in "", 'terane = "2"', 'terrane = "("':
            self.assertRaisesRegex(ValueError, "entry one", Known, self.ENTRY + rest)


class HuntTest(unittest.TestCase):
    """The servers are formulas. MongoDB's cost is linear in everything."""
    STAGES: list[Document] = [{"$match": {"a": {"$gt": 1}}}, {"$project": {"out": {"$add": [1, {"$size": "$b"}]}}}, {"$limit": 5}]
    CASE = CostCase(INDEXES, {"aggregate": "c", "pipeline": STAGES, "cursor": {}})

    def hunt(self, terrane: Callable[[CostCase, Sizes, float], Outcome], *cases: CostCase) -> Hunt:
        def run(server: str, case: CostCase, sizes: Sizes) -> Outcome:
            linear = 0.2 + sizes.documents * (1 + sizes.words / 1000 + sizes.elements / 10) / 1000
            return linear if server == MONGODB else terrane(case, sizes, linear)

        hunt = Hunt(run)
        for case in cases or [self.CASE]:
            hunt.examine(case)
        return hunt

    def test_tells_growth_from_a_high_cost_and_from_noise(self) -> None:
        for terrane, mongodb, verdict in [
                ((1, 200), (1, 16), CLIFF), ((1, 16), (0.5, 0.5), CLIFF), ((30, 9000), (1, 16), CLIFF),
                ((8, 128), (1, 16), COSTLY), ((40, math.nan), (1, math.nan), COSTLY),
                ((3, 48), (1, 16), None), ((1, 200), (1, 200), None),
                ((0.1, 16), (3, 18), None),  # it only begins lower
                ((0.1, 2.5), (0.1, 0.1), None),
                ((1, 200), (1, math.nan), None)]:
            self.assertEqual(Times(terrane, mongodb).verdict, verdict, (terrane, mongodb))

    def test_shrinks_a_cliff_and_counts_its_like(self) -> None:
        def terrane(case: CostCase, sizes: Sizes, linear: float) -> float:
            has_cause = "$size" in case.features and INDEXES[1] in case.indexes
            return linear + has_cause * sizes.documents * sizes.elements**2 / 1e5

        hunt = self.hunt(terrane, self.CASE, replace(self.CASE, command={**self.CASE.command, "pipeline": self.STAGES[1:]}))
        found, = hunt.findings
        self.assertEqual((found.times.verdict, found.dimension, found.similar, found.case.indexes), (CLIFF, "array", 1, [INDEXES[1]]))
        self.assertEqual(found.case.command["pipeline"], [{"$project": {"out": {"$size": "$b"}}}])
        self.assertIn("cost grows faster than on MongoDB: 1", hunt.report())

    def test_outlasts_background_work(self) -> None:
        """It meets every other run at the large size, or the whole first confirmation."""
        disturbances: list[Callable[[int], bool]] = [lambda run: run % 2 == 0, lambda run: run < 4]
        for is_disturbed in disturbances:
            runs = itertools.count()
            hunt = self.hunt(lambda _, sizes, linear: linear + 500 * (sizes.documents > 1000 and is_disturbed(next(runs))))
            self.assertEqual(hunt.findings, [])
            self.assertGreater(next(runs), 3)

    def test_reports_only_a_refusal_that_depends_on_the_size(self) -> None:
        found, = self.hunt(lambda _, sizes, linear: "too large" if sizes.words > 1000 else linear).findings
        self.assertEqual((found.times.verdict, found.dimension), (REFUSAL, "document"))
        hunt = self.hunt(lambda *_: "unknown operator")
        self.assertEqual((hunt.findings, hunt.failed), ([], 1))

    def test_spares_the_large_size_if_the_small_one_is_dear(self) -> None:
        def terrane(_: CostCase, sizes: Sizes, linear: float) -> float:
            self.assertLess(sizes.elements, 1000)
            return 30 if sizes.elements == 100 else linear

        self.assertEqual([one.times.verdict for one in self.hunt(terrane).findings], [COSTLY])

    def test_lists_and_statements_follow_the_size(self) -> None:
        case = CostCase([], {"update": "c", "updates": [{"q": {"a": POSITION, "b": {"$in": NUMBERS}}, "u": {"$inc": {"n": COUNT}}}]})
        last = case.command_for(Sizes(listed=3))["updates"][-1]
        self.assertEqual((last["q"]["a"], sorted(last["q"]["b"]["$in"]), last["u"]), (2, [0, 1, 2], {"$inc": {"n": 3}}))
        self.assertEqual((case.dimensions[-1], self.CASE.dimensions[-1]), ("list", "array"))

    def test_the_generator_composes_what_has_been_costly(self) -> None:
        lines = [text(vars(case)).replace('"', "") for case in itertools.islice(generate_costs.generate(1), 5000)]
        for kind in [
                r"\$avg: \S+ window: \{documents: \[-5.*\$limit", r"\$fill", r"\$addToSet: .*\$size: \$out", r"\{text: 1\}.*insert",
                r"serial: <position>.*in_transaction: true", r"time_series: true",
                r"pipeline: \[\{\$sort: \{([\w.]+): -?1, (\w+): -?1\}\}, \{\$group: \{_id: \$\1, out: \{\$last: \$\2\}",
                r"filter: \{(when|serial): \{\$gte: [^,]*, limit: 1\}", r"q: \{(when|serial): \{\$gte",
                r"filter: \{(\w+): \{\$gte: [^,]*, projection: \{_id: 0, \1: 1\}", r"\{text: text\}.*\$inc",
                r"pipeline: \[\{\$match: \{\$expr: \{\$and: \[\{\$eq: \[\$(region|state), \S+ \{\$eq",
                r"\$map: .*in: \{\$arrayElemAt: \[\$\w+, \$\$this", r"\$reduce: .*\$concatArrays: \[\$\$value",
                r"pipeline: \[\{\$set: \{new0: \S+ \{\$match: \{\$expr: \{\$eq", r"\$unwind: \S+ \{\$group", r"new7",
                r"\$lookup: .*pipeline: \[\{\$group", r"\$setIsSubset: \[[^<{]*<numbers>", r"\$indexOfArray: \[<",
                r"\$minN: \{[^}]*\}, window: \{documents: \[0, <count>", r"\$in: <numbers>", r"skip: 80",
                r"key: \{scores: 1\}.*\$push: \{scores"]:
            self.assertTrue(any(map(re.compile(kind).search, lines)), kind)


class FormatTest(unittest.TestCase):
    def test_values_survive_bson_and_json(self) -> None:
        document = {"a": [generate_data.RARE_VALUES, generate_data.RARE_NUMBERS, generate_data.WORDS, generate_data.PATTERNS, date(-1)]}
        data = encode(parse(text(document)))
        self.assertEqual(text(decode(data)), text(document))
        self.assertEqual(bson.encode(bson.decode(data)), data)

    def test_a_seed_gives_the_same_cases_as_its_recording(self) -> None:
        def cases(seed: int) -> list[recordings.Recording]:
            return [(case, {"n": 1}) for case in itertools.islice(generate(seed), 150)]

        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory) / "cases.jsonl.xz"
            recordings.write(path, recordings.lines_of(cases(1), compact=True))
            self.assertEqual(recordings.read(path), cases(1))
        self.assertNotEqual(cases(1), cases(2))


if __name__ == "__main__":
    unittest.main()
