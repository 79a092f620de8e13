#include "tools/cutover/mongodb/comparison.h"

#include <algorithm>
#include <set>

#include "absl/hash/hash.h"
#include "document/key_encoding.h"
#include "tools/cutover/mongodb/copier.h"
#include "tools/cutover/mongodb/mongodb_side.h"
#include "tools/cutover/mongodb/schema_mirror.h"
#include "tools/cutover/mongodb/series_copier.h"
#include "tools/cutover/mongodb/terrane_side.h"

namespace terrane::cutover::mongodb {
namespace {

constexpr std::chrono::seconds kTurnOfComparison(1);
constexpr int kLooksAtSchema = 3;

class DocumentComparer {
 public:
  DocumentComparer(Copier sides, const ComparisonOptions& options, Differences* result)
      : sides_(sides), options_(options), result_(*result) {}

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(
        ScanAll(sides_.origin, sides_.from, Content::kDocuments, [&](const DocumentViews& documents) {
          result_.rows += std::ssize(documents);
          return LookAt(sides_.Unequal(documents));
        }));
    only_extra_ = true;
    TERRANE_RETURN_IF_ERROR(ScanAll(sides_.target, sides_.to, Content::kIds,
                                    [&](const DocumentViews& ids) { return LookAt(sides_.Surplus(ids)); }));
    return Judge();
  }

 private:
  struct Versions {
    document::Value id;
    std::multiset<std::string_view> of_mongodb, of_terrane;
  };

  absl::Status ScanAll(Side& side, const Schema& schema, Content content, const Side::Take& take) {
    Range rest;
    for (bool is_done = false; !is_done;) {
      TERRANE_ASSIGN_OR_RETURN(is_done,
                               side.Scan(schema, content, Clock::System()->Now() + kTurnOfComparison, &rest, take));
      TERRANE_RETURN_IF_ERROR(options_.progress(result_.rows));
      if (suspects_.IsFull()) TERRANE_RETURN_IF_ERROR(Judge());
    }
    return absl::OkStatus();
  }

  absl::Status Judge() {
    return suspects_.Judge([this](const Ids& ids) { return Look(ids, /*only_extra=*/false); });
  }

  absl::Status LookAt(const absl::StatusOr<Ids>& ids) { return ids.ok() ? Look(*ids, only_extra_) : ids.status(); }

  absl::Status Look(const Ids& ids, bool only_extra) {
    return sides_.ReadBoth(ids, [&](auto part, const Documents& of_mongodb, const Documents& of_terrane) {
      std::map<std::string, Versions> all;
      const auto versions = [&](document::ValueView id) -> Versions& {
        return all.try_emplace(document::EncodeKey(id), Versions{document::Value(id)}).first->second;
      };
      for (const document::Value& id : part) versions(id);
      for (const std::string& bson : of_mongodb) versions(IdOf(bson)).of_mongodb.insert(bson);
      for (const std::string& bson : of_terrane) versions(IdOf(bson)).of_terrane.insert(bson);
      for (const auto& [key, one] : all) {
        if (!only_extra || one.of_mongodb.empty()) Weigh(one);
      }
      return absl::OkStatus();
    });
  }

  void Weigh(const Versions& one) {
    if (one.of_mongodb == one.of_terrane) return suspects_.Clear(one.id);
    const size_t hash = absl::HashOf(one.of_mongodb, one.of_terrane);
    if (one.of_terrane.empty()) return suspects_.Add(one.id, hash, &result_.missing, "");
    if (one.of_mongodb.empty()) return suspects_.Add(one.id, hash, &result_.extra, "");
    suspects_.Add(one.id, hash, &result_.different,
                  one.of_mongodb.size() + one.of_terrane.size() > 2
                      ? "several shards have this _id"
                      : DifferentFields(*one.of_mongodb.begin(), *one.of_terrane.begin()));
  }

  const Copier sides_;
  const ComparisonOptions& options_;
  Differences& result_;
  Suspects suspects_{options_, &result_};
  bool only_extra_ = false;  // the first half has seen the documents of MongoDB
};

// By collection, for all of both sides.
std::map<std::string, Differences> CompareSchemas(const KnownSide& mongodb, const KnownSide& terrane) {
  std::map<std::string, Differences> all;
  const auto add = [](Differences::List& list, std::string text) {
    ++list.count;
    list.names.push_back(std::move(text));
  };
  for (const auto& [name, schema] : terrane.catalog) {
    if (mongodb.Find(name) == nullptr) add(all[name].extra, "the whole collection");
  }
  for (const auto& [name, schema] : mongodb.catalog) {
    Differences& differences = all[name];
    const Schema* const copy = terrane.Find(name);
    if (copy == nullptr) add(differences.missing, "the whole collection");
    if (copy == nullptr) continue;
    for (std::string& sentence : SchemaDifferences(schema, *copy)) add(differences.different, std::move(sentence));
  }
  return all;
}

}  // namespace

absl::Status CompareAll(const Deployment& mongodb, client::Client& terrane, const Plan& plan, ComparisonOptions options,
                        const ComparisonHooks& hooks) {
  MongodbSide mongodb_side(mongodb, plan);
  const std::unique_ptr<Side> terrane_side = MakeTerraneSide(terrane, plan, /*tool=*/0);
  KnownSide source{mongodb_side}, copy{*terrane_side};
  std::map<std::string, Differences> all;
  for (int look = 1;; ++look) {
    TERRANE_RETURN_IF_ERROR(source.Refresh());
    TERRANE_RETURN_IF_ERROR(copy.Refresh());
    all = CompareSchemas(source, copy);
    const bool differs = std::ranges::any_of(all, [](const auto& entry) { return entry.second.Count() > 0; });
    if (!differs || !options.await_round || look == kLooksAtSchema) break;
    TERRANE_RETURN_IF_ERROR(options.await_round());
  }
  for (auto& [name, differences] : all) {
    differences.collection = name;
    const Schema *const from = source.Find(name), *const to = copy.Find(name);
    if (from != nullptr && to != nullptr && !from->is_refused && !from->is_view() && !to->is_view()) {
      TERRANE_ASSIGN_OR_RETURN(const int64_t estimate, mongodb_side.Estimate(*from));
      options.progress = hooks.begin(name, estimate);
      const Copier sides{mongodb_side, *from, *terrane_side, *to};
      TERRANE_RETURN_IF_ERROR(Annotate(from->is_time_series() ? CompareSeries(sides, options, &differences)
                                                              : DocumentComparer(sides, options, &differences).Run(),
                                       name));
    }
    hooks.end(differences);
  }
  return absl::OkStatus();
}

}  // namespace terrane::cutover::mongodb
