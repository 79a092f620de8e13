// Every candidate plan, and the choice among them, gives the answer of a scan. That also holds if other plans continue it after
// each place, in other chunks and copies. TERRANE_SEED=n repeats one collection, TERRANE_SEEDS=n runs so many.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>

#include "common/base/strings.h"
#include "copies.h"
#include "document/documents.h"
#include "document/filter/filter_node.h"
#include "document/key_encoding.h"
#include "document/validate.h"
#include "random_searches.h"
#include "support/temp_directory.h"

namespace terrane::search {
namespace {

using document::ToRelaxedJson;
using document::Type;
using Texts = std::vector<std::string>;
using Tally = std::map<std::string, int64_t>;

// As `distinct` finds them.
void AddElements(document::ValueView value, std::string_view path, bool in_array, std::set<std::string>* found) {
  if (value.type() == Type::kArray && !in_array) {
    for (const auto& element : document::Fields(value.AsDocument())) AddElements(element.value, path, true, found);
  } else if (path.empty()) {
    found->insert(document::EncodeKey(value));
  } else if (value.type() == Type::kDocument) {
    const size_t dot = path.find('.');
    if (const auto inner = document::FindDirect(value.AsDocument(), path.substr(0, dot)))
      AddElements(*inner, dot == path.npos ? "" : path.substr(dot + 1), false, found);
  }
}

// Equal for documents that $group puts together.
std::string GroupOf(document::ValueView value, std::string_view path) {
  if (path.empty()) return document::EncodeKey(value);
  if (value.type() == Type::kArray) {
    std::string all = "[";
    for (const auto& element : document::Fields(value.AsDocument())) all += GroupOf(element.value, path);
    return all + "]";
  }
  const size_t dot = path.find('.');
  const auto inner = value.IsContainer() ? document::FindDirect(value.AsDocument(), path.substr(0, dot)) : std::nullopt;
  return GroupOf(inner.value_or(document::ValueView()), dot == path.npos ? "" : path.substr(dot + 1));
}

std::set<std::string> DistinctOf(const Query& query, const Texts& documents) {
  std::set<std::string> found;
  for (const std::string& one : documents) {
    if (query.needs == Query::Needs::kDistinctValues) {
      found.insert(GroupOf({Type::kDocument, one}, query.distinct));
    } else {
      AddElements({Type::kDocument, one}, query.distinct, false, &found);
    }
  }
  return found;
}

std::string Difference(const Texts& found, const Texts& expected) {
  const auto [ours, theirs] = std::ranges::mismatch(found, expected);
  return StrCat("match ", ours - found.begin(), " is ", ours == found.end() ? "missing" : ToRelaxedJson(*ours),
                "\ninstead of ", theirs == expected.end() ? "the end" : ToRelaxedJson(*theirs), "\n");
}

std::string KindOf(const Plan& plan) {
  if (plan.kind == Plan::Kind::kCount) return "count";
  if (plan.kind == Plan::Kind::kDistinct) return "distinct";
  if (plan.kind == Plan::Kind::kGather) return plan.branches.size() > 1 ? "union" : "gather";
  const Streams& first = plan.streams[0];
  if (plan.streams.size() > 1) return "merge of scans";
  if (first.prefixes.size() > 1) return "merge of values";
  if (plan.sorts) return plan.sorted_parts > 0 ? "sort of ties" : "sort";
  return StrCat(first.scan->index != nullptr ? "index" : "documents", first.backward ? " backward" : "");
}

class RandomCollection {
 public:
  RandomCollection(uint64_t seed, storage::Store* store, Tally* tally)
      : draw_(seed), random_(~seed), for_fields_(seed), tally_(*tally) {
    for (int tries = random_.OneIn(10) ? 300 : 40; tries > 0; --tries) Insert(document::Doc(draw_.Document()));
    for (const size_t copies : {1U, 1U, 2U, 3U}) AddLayout(store, copies);
  }

  void CheckQuery() {
    const RandomSearches::Request request = draw_.NextRequest();
    if (!document::Filter::Parse(document::Doc(request.filter)).ok()) return;
    DrawQuery(request);
    DrawFields();
    SCOPED_TRACE(StrCat("filter ", request.filter, "\nsort ", query_.sort.ToString(), ", limit ", query_.limit,
                        ", distinct '", query_.distinct, "', shard key ", draw_.schema().shard_key.ToString(),
                        hint_ ? ", with a hint" : ""));
    MakeAllPlans();
    const Matches matches = ScanAll();
    const std::vector<Plan>& candidates = layouts_[0][0].plans->candidates;
    for (const Plan& plan : candidates) tally_[KindOf(plan)] += matches.empty() ? 0 : 1;
    tally_["listed"] += layouts_[0][0].plans->listed && !matches.empty() ? 1 : 0;
    for (size_t plan = 0; plan <= candidates.size() && !testing::Test::HasFailure(); ++plan) {
      if (query_.needs == Query::Needs::kFirstOfValues) {
        CheckFirsts(plan, matches);
      } else if (query_.needs != Query::Needs::kDocuments) {
        CheckSummary(plan, matches);
      } else {
        CheckPages(plan, /*resumes=*/false, matches);
        if (!matches.empty() && !testing::Test::HasFailure()) CheckPages(plan, /*resumes=*/true, matches);
      }
    }
    if (query_.needs != Query::Needs::kDocuments || !query_.fields) return;
    for (const Part& part : layouts_.back()) CheckAnyOrder(part, matches);
  }

 private:
  struct Part {
    Copy copy;
    std::shared_ptr<const Plans> plans;

    // One of the numbers stands for the choice by cost.
    std::optional<size_t> Candidate(size_t number) const {
      number %= plans->candidates.size() + 1;
      return number < plans->candidates.size() ? std::optional(number) : std::nullopt;
    }
  };
  using Layout = std::vector<Part>;
  using Matches = std::vector<std::pair<Place, const std::string*>>;

  void Insert(const std::string& one) {
    const auto shard_key = draw_.schema().shard_key.EncodeFromDocument(one);
    const auto fits = [&](const Index& index) { return index.key->EntriesOf(one).ok(); };
    if (document::ValidateDocument(one).ok() && shard_key.ok() && std::ranges::all_of(draw_.schema().indexes, fits))
      documents_[{*shard_key, document::EncodeIdFromDocument(one).value()}] = one;
  }

  // Cuts the collection into chunks, and deals them out. A copy also has remains of chunks that it does not own.
  void AddLayout(storage::Store* store, size_t copies) {
    std::vector<Texts> stored(copies);
    std::vector<std::vector<KeyRange>> ranges(copies);
    size_t owner = 0;
    ranges[owner].emplace_back();
    std::string_view previous;
    for (const auto& [key, one] : documents_) {
      if (std::exchange(previous, key.first) != key.first && !layouts_.empty() && random_.OneIn(3)) {
        ranges[owner].back().max = key.first;
        owner = random_.Below(copies);
        ranges[owner].push_back({key.first});
      }
      for (size_t i = 0; i < copies; ++i) {
        if (i == owner || random_.OneIn(3)) stored[i].push_back(one);
      }
    }
    Layout& layout = layouts_.emplace_back();
    for (size_t i = 0; i < copies; ++i) {
      Schema schema = draw_.schema();
      for (Index& index : schema.indexes) index.array_fields = random_.OneIn(6) ? ~0U : 0;
      layout.push_back({NewCopy(store, std::move(schema), stored[i])});
      layout.back().copy.source.ranges = ranges[i];
    }
  }

  void DrawQuery(const RandomSearches::Request& request) {
    const uint64_t kind = random_.Below(10);
    query_ = QueryOf(request.filter, kind < 4 ? request.sort : "");
    if (kind == 0) query_.order = TotalOrder{query_.sort, random_.OneIn(2)};
    if (kind == 6 || kind == 7) query_.needs = Query::Needs::kCount;
    if (kind >= 8) {
      query_.needs = kind == 8 ? Query::Needs::kDistinctValues : Query::Needs::kDistinctElements;
      query_.distinct = request.distinct;
    } else if (kind < 4 && random_.OneIn(5)) {
      query_.needs = Query::Needs::kFirstOfValues;
    } else if (random_.OneIn(4)) {
      query_.limit = random_.Between(1, 12);
    }
    if (random_.OneIn(3)) query_.page_bytes = random_.Between(1, 2000);
    if (random_.OneIn(4)) query_.sort_bytes = random_.Between(1, 2000);
    hint_ = random_.OneIn(8) ? std::optional(random_.Below(draw_.schema().indexes.size())) : std::nullopt;
    // A wildcard index is forced only where it has all matches.
    if (hint_ && draw_.schema().indexes[*hint_].key->kind() == document::IndexKey::Kind::kWildcard) hint_.reset();
    // A sparse index can have some elements of a document and lack others. What a hint finds of it is not defined.
    if (hint_ && draw_.schema().indexes[*hint_].key->sparse() &&
        draw_.schema().indexes[*hint_].name.find('.') != std::string::npos)
      hint_.reset();
  }

  void DrawFields() {
    if (for_fields_.OneIn(2) || query_.needs == Query::Needs::kCount) return;
    std::vector<std::string>& fields = query_.fields.emplace();
    if (!query_.distinct.empty()) return fields.push_back(query_.distinct);
    const std::vector<Index>& indexes = draw_.schema().indexes;
    for (const document::SortOrder::Part& part : indexes[for_fields_.Below(indexes.size())].key->parts()) {
      if (!for_fields_.OneIn(3)) fields.push_back(part.path);
    }
  }

  // What stands for a document must have its very bytes in the fields of the query.
  std::string WholeDocumentOf(const Row& row) {
    std::string given(DocumentOf(row).value());
    const std::string& whole = documents_[{std::string(row.place.shard_key), std::string(row.place.id)}];
    if (!query_.fields || given == whole) return given;
    ++tally_["covered"];
    for (const std::string& path : *query_.fields) {
      const auto ours = document::FindField(given, path), stored = document::FindField(whole, path);
      EXPECT_TRUE(ours && stored && ours->type() == stored->type() && ours->bytes() == stored->bytes())
          << path << " in " << ToRelaxedJson(given) << " for " << ToRelaxedJson(whole);
    }
    return whole;
  }

  // The first copy decides the order of ties. Others may still lack an index.
  void MakeAllPlans() {
    for (Layout& layout : layouts_) {
      for (Part& part : layout) {
        Schema schema = part.copy.schema;
        schema.forced = hint_.has_value();
        if (hint_) {
          schema.indexes = {schema.indexes[*hint_]};
        } else if (layout.size() > 1 && random_.OneIn(8)) {
          schema.indexes.pop_back();
        }
        part.plans = MakePlans(query_, std::move(schema));
        query_.order = part.plans->order;
      }
    }
    EXPECT_TRUE(std::ranges::mismatch(query_.sort.parts(), query_.order->fields.parts()).in1 ==
                query_.sort.parts().end());
  }

  bool IsBefore(const Place& a, const Place& b) const {
    if (a.fields != b.fields) return a.fields < b.fields;
    const auto keys = std::tie(a.shard_key, a.id) <=> std::tie(b.shard_key, b.id);
    return query_.order->descending_keys ? std::is_gt(keys) : std::is_lt(keys);
  }

  Matches ScanAll() const {
    Matches matches;
    for (const auto& [key, one] : documents_) {
      if (hint_ && draw_.schema().indexes[*hint_].key->EntriesOf(one).value().values.empty()) continue;
      if (query_.filter.Matches(one))
        matches.emplace_back(
            Place{document::CollationOf(query_.filter).KeyOf(query_.order->fields, one), key.first, key.second}, &one);
    }
    std::ranges::sort(matches, [&](const auto& a, const auto& b) { return IsBefore(a.first, b.first); });
    return matches;
  }

  bool IsEnough(const Texts& found) const { return query_.limit > 0 && std::ssize(found) == query_.limit; }

  // Reads at most so many places. Returns whether more may follow.
  bool ReadPage(const Layout& layout, size_t plan, size_t places, std::optional<Place>* after, Texts* found) {
    std::vector<std::unique_ptr<Operator>> inputs;
    Search* last = nullptr;
    for (const Part& part : layout) {
      Source source = part.copy.source;
      source.after = *after;
      auto search = Search::Open(part.plans, std::move(source), part.Candidate(plan));
      last = search.get();
      inputs.push_back(std::move(search));
    }
    page_ = MergeOf(std::move(inputs), query_.order->descending_keys);
    const size_t before = found->size();
    for (uint64_t steps = 0, hurry = random_.Below(200); places > 0 && !IsEnough(*found); ++steps) {
      if (steps == hurry) last->Hurry();
      const Step step = page_->Next();
      if (step == Step::kBusy && steps < 1'000'000) continue;
      if (step == Step::kStuck && found->size() > before) {
        ++tally_["stuck"];
        return true;
      }
      if (step != Step::kRow && step != Step::kPassed) {
        EXPECT_EQ(step, Step::kEnd);
        return false;
      }
      Place place;
      place.Assign(page_->row().place);
      if (*after && !IsBefore(**after, place)) {
        ADD_FAILURE() << "a place does not lie after the one before";
        return false;
      }
      *after = std::move(place);
      if (step == Step::kRow) found->push_back(WholeDocumentOf(page_->row()));
      --places;
    }
    return !IsEnough(*found);
  }

  void CheckPages(size_t plan, bool resumes, const Matches& matches) {
    Texts expected, found;
    for (size_t i = 0; i < matches.size() && !IsEnough(expected); ++i) expected.push_back(*matches[i].second);
    const size_t longest = documents_.size() <= 40 && random_.OneIn(3) ? 1 : documents_.size();
    std::optional<Place> after;
    for (bool more = true; more;) {
      const auto checked = std::ssize(found);
      more = resumes ? ReadPage(layouts_[random_.Below(layouts_.size())], random_.OneIn(3) ? random_.Below(60) : plan,
                                1 + random_.Below(longest) / 2, &after, &found)
                     : ReadPage(layouts_[0], plan, SIZE_MAX, &after, &found);
      more = more && found.size() <= expected.size() &&
             std::equal(found.begin() + checked, found.end(), expected.begin() + checked);
    }
    if (found == expected && !testing::Test::HasFailure()) return;
    v1::PlanStage stage;
    page_->Explain(&stage);
    ADD_FAILURE() << Difference(found, expected) << (resumes ? "resumed by " : "by ") << stage.ShortDebugString();
  }

  void CheckAnyOrder(const Part& part, const Matches& matches) {
    const auto plans =
        MakePlans({.filter = query_.filter, .in_any_order = true, .fields = query_.fields}, part.plans->schema);
    if (plans->candidates[0].kind != Plan::Kind::kUnordered) return;
    std::multiset<std::string> expected, found;
    for (const auto& match : matches) {
      const auto owns = [&](const KeyRange& range) { return range.Contains(match.first.shard_key); };
      if (std::ranges::any_of(part.copy.source.ranges, owns)) expected.insert(*match.second);
    }
    const auto search = Search::Open(plans, part.copy.source);
    for (Step step = search->Next(); step != Step::kEnd; step = search->Next()) {
      if (step == Step::kStuck) return;
      ASSERT_NE(step, Step::kFailed);
      ASSERT_TRUE(step == Step::kBusy || !search->row().resumable);
      if (step == Step::kRow) found.insert(WholeDocumentOf(search->row()));
    }
    tally_["unordered"] += found.empty() ? 0 : 1;
    EXPECT_TRUE(found == expected) << "in any order: " << found.size() << " instead of " << expected.size();
  }

  void CheckFirsts(size_t plan, const Matches& matches) {
    const auto firsts = [&](Texts documents) {
      std::set<std::string> seen;
      std::erase_if(documents, [&](const std::string& one) {
        return !seen.insert(GroupOf(document::CollationOf(query_.filter).Fold({Type::kDocument, one}),
                                    query_.sort.parts()[0].path))
                    .second;
      });
      return documents;
    };
    Texts all, found;
    for (const auto& match : matches) all.push_back(*match.second);
    std::optional<Place> after;
    for (bool more = true; more;)
      more = ReadPage(layouts_[random_.Below(layouts_.size())], plan, 1 + random_.Below(40), &after, &found);
    tally_["firsts"] += found.size() < all.size() ? 1 : 0;
    EXPECT_TRUE(firsts(found) == firsts(all)) << Difference(firsts(found), firsts(all));
  }

  // A count or distinct: of the whole collection, and of each copy after some place.
  void CheckSummary(size_t plan, const Matches& matches) {
    CheckSummary(layouts_[0][0], plan, matches, std::nullopt);
    if (matches.empty()) return;
    for (const Part& part : layouts_[random_.Below(layouts_.size())])
      CheckSummary(part, plan, matches, matches[random_.Below(matches.size()) / 2].first);
  }

  void CheckSummary(const Part& part, size_t plan, const Matches& matches, const std::optional<Place>& after) const {
    if (testing::Test::HasFailure()) return;
    Source source = part.copy.source;
    source.after = after;
    Texts expected;
    for (const auto& match : matches) {
      const auto owns = [&](const KeyRange& range) { return range.Contains(match.first.shard_key); };
      if ((!after || IsBefore(*after, match.first)) && std::ranges::any_of(source.ranges, owns) && !IsEnough(expected))
        expected.push_back(*match.second);
    }
    const Work work = RunSearch(part.plans, source, part.Candidate(plan));
    if (query_.needs == Query::Needs::kCount) {
      EXPECT_EQ(work.matches, std::ssize(expected)) << work.plans.chosen(0).ShortDebugString();
      return;
    }
    ASSERT_EQ(DistinctOf(query_, work.documents), DistinctOf(query_, expected))
        << work.plans.chosen(0).ShortDebugString();
    if (query_.fields) return;
    for (const std::string& one : work.documents) ASSERT_EQ(std::ranges::count(expected, one), 1) << ToRelaxedJson(one);
  }

  RandomSearches draw_;
  Random random_;
  Random for_fields_;
  Tally& tally_;
  std::map<std::pair<std::string, std::string>, std::string> documents_;  // by shard key and id
  std::vector<Layout> layouts_;                                           // the first is one chunk
  Query query_;
  std::optional<size_t> hint_;
  std::unique_ptr<Operator> page_;
};

// Without a store, each collection gets one in memory.
void CheckCollections(uint64_t first, uint64_t usual, storage::Store* store) {
  const char* const one = std::getenv("TERRANE_SEED");
  const char* const many = std::getenv("TERRANE_SEEDS");
  if (one != nullptr) first = std::stoull(one);
  const uint64_t seeds = many != nullptr ? std::stoull(many) : one != nullptr ? 1 : usual;
  Tally tally;
  for (uint64_t seed = first; seed < first + seeds && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(StrCat("TERRANE_SEED=", seed));
    storage::MemoryStore memory({});
    RandomCollection collection(seed, store != nullptr ? store : &memory, &tally);
    for (int i = 0; i < 40 && !testing::Test::HasFailure(); ++i) collection.CheckQuery();
  }
  if (seeds < usual || testing::Test::HasFailure()) return;
  for (const std::string kind :
       {"count", "distinct", "union", "gather", "merge of scans", "merge of values", "sort of ties", "sort", "index",
        "index backward", "documents", "documents backward", "stuck", "firsts", "listed", "covered", "unordered"}) {
    if (first >= kFirstSpreadSeed && kind == "documents backward") continue;  // no sort follows a hash
    EXPECT_GT(tally[kind], static_cast<int64_t>(seeds / 50)) << "too few plans with matches: " << kind;
  }
}

TEST(PropertyTest, EveryPlanGivesTheAnswerOfAScan) {
  CheckCollections(1, 250, nullptr);
}

TEST(PropertyTest, AlsoWithCollationsAndAllKindsOfIndexes) {
  CheckCollections(kFirstSpecialSeed, 250, nullptr);
}

TEST(PropertyTest, AlsoWithValuesThatAreTooLongForAnEntry) {
  CheckCollections(kFirstLongSeed, 30, nullptr);
}

TEST(PropertyTest, AlsoInCollectionsThatAreSpreadByAHash) {
  CheckCollections(kFirstSpreadSeed, 120, nullptr);
}

TEST(PropertyTest, AlsoWithTheCursorsOfRocksDb) {
  const TempDirectory directory("search");
  CheckCollections(1'000'000, 80, storage::Store::Open({.directory = directory / "store"}).value().get());
}

}  // namespace
}  // namespace terrane::search
