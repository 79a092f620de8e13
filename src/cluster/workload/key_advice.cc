#include "cluster/workload/key_advice.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cluster/workload/filter_shape.h"
#include "cluster/workload/reach.h"
#include "common/base/strings.h"
#include "document/builder.h"
#include "document/extended_json.h"

namespace terrane::workload {
namespace {

constexpr size_t kShownOfEach = 3;
constexpr size_t kTenths = 10;

double Share(size_t part, size_t all) {
  return all == 0 ? 0 : static_cast<double>(part) / static_cast<double>(all);
}

std::string JsonOfKey(const document::ShardKeyPattern& key, std::string_view bson) {
  document::Builder fields;
  for (const std::string& path : key.paths())
    fields.Append(path, document::FindField(bson, path).value_or(document::ValueView()));
  return Excerpt(document::ToRelaxedJson(fields.Finish()));
}

struct SampledKey {
  std::string key;
  std::string id;  // empty: it says nothing about the document's age
  const std::string* document;
};

// `keys` are in order.
double NewestTogether(const std::vector<SampledKey>& keys) {
  if (keys.size() < kTenths * kTenths || std::ranges::any_of(keys, &std::string::empty, &SampledKey::id)) return 0;
  std::vector<std::pair<std::string_view, size_t>> ages;  // with the middle place of the key
  for (size_t begin = 0, end = 0; begin < keys.size(); begin = end) {
    while (end < keys.size() && keys[end].key == keys[begin].key) ++end;
    for (size_t i = begin; i < end; ++i) ages.emplace_back(keys[i].id, (begin + end - 1) / 2);
  }
  std::ranges::sort(ages, std::greater());
  ages.resize(keys.size() / kTenths);
  std::array<size_t, kTenths> tenths{};
  for (const auto& [id, place] : ages) ++tenths.at(place * kTenths / keys.size());
  return Share(std::ranges::max(tenths), ages.size());
}

void JudgeSpread(const document::ShardKeyPattern& key, const std::vector<std::string>& sample,
                 KeyJudgement* judgement) {
  std::vector<SampledKey> keys;
  size_t missing = 0;
  for (const std::string& bson : sample) {
    absl::StatusOr<std::string> encoded = key.EncodeWithNulls(bson);
    if (!encoded.ok()) continue;
    missing += key.EncodeFromDocument(bson).ok() ? 0 : 1;
    const document::ValueView id = document::FindDirect(bson, "_id").value_or(document::ValueView());
    const bool grows = id.IsNumber() || id.type() == document::Type::kObjectId || id.type() == document::Type::kDate;
    keys.push_back({*std::move(encoded), grows ? document::EncodeId(id) : "", &bson});
  }
  judgement->missing = Share(missing, sample.size());
  judgement->refused = Share(sample.size() - keys.size(), sample.size());
  std::ranges::sort(keys, {}, &SampledKey::key);
  judgement->newest_together = NewestTogether(keys);

  std::vector<std::pair<size_t, const std::string*>> runs;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i == 0 || keys[i].key != keys[i - 1].key) runs.emplace_back(0, keys[i].document);
    ++runs.back().first;
  }
  judgement->values = std::ssize(runs);
  std::ranges::stable_sort(runs, std::greater(), [](const auto& run) { return run.first; });
  judgement->has_all_values = !runs.empty() && runs.back().first > 1;
  constexpr double kNotableShare = 0.01;
  for (const auto& [documents, bson] : runs) {
    const double share = Share(documents, sample.size());
    if (judgement->frequent.size() == kShownOfEach || documents == 1 || share < kNotableShare) break;
    judgement->frequent.push_back({JsonOfKey(key, *bson), share});
  }
}

bool Has(const google::protobuf::RepeatedPtrField<std::string>& paths, const std::string& path) {
  return std::find(paths.begin(), paths.end(), path) != paths.end();
}

void JudgeQueries(const document::ShardKeyPattern& key, const QueryList& queries, KeyJudgement* judgement) {
  const auto narrows = [&key](const v1::QueryShape::Conditions& conditions) {
    const std::string& first = key.paths().front();
    return Has(conditions.equal(), first) || Has(conditions.among(), first) ||
           (!key.hashed() && Has(conditions.range(), first));
  };
  size_t all = 0, one = 0, few = 0;
  for (const v1::QueryStatistics& query : queries) {
    if (Inserts(query.shape())) continue;
    const v1::QueryShape& shape = query.shape();
    const auto calls = static_cast<size_t>(query.figures().calls());
    all += calls;
    if (std::ranges::all_of(key.paths(), [&](const auto& path) { return Has(shape.conditions().equal(), path); })) {
      one += calls;
    } else if (narrows(shape.conditions()) ||
               (!shape.alternatives().empty() && std::ranges::all_of(shape.alternatives(), narrows))) {
      few += calls;
    } else {
      judgement->to_all.push_back(&query);
    }
  }
  judgement->calls = static_cast<int64_t>(all);
  judgement->one_shard = Share(one, all);
  judgement->few_shards = Share(few, all);
  std::ranges::stable_sort(judgement->to_all, std::greater(), [](const auto* one) { return one->figures().calls(); });
  judgement->to_all.resize(std::min(judgement->to_all.size(), kShownOfEach));
}

std::string PercentOfCalls(int64_t part, int64_t all) {
  const double percent = 100 * Share(static_cast<size_t>(part), static_cast<size_t>(all));
  return part > 0 && percent < 1 ? "under 1 %" : absl::StrFormat("%.0f %%", percent);
}

std::string CostOfAskingAll(std::vector<const v1::QueryStatistics*> queries, int64_t all) {
  if (all == 0) return "No request for it is known, so its queries cannot be judged.";
  if (queries.empty()) return StrCat("None of its ", all, " known requests will ask all shards.");
  std::ranges::stable_sort(queries, std::greater(), [](const auto* one) { return one->figures().calls(); });
  int64_t calls = 0;
  std::vector<std::string> shapes;
  for (const v1::QueryStatistics* const query : queries) {
    calls += query->figures().calls();
    if (shapes.size() == kShownOfEach) continue;
    const v1::QueryShape& shape = query->shape();
    shapes.push_back(StrCat(shape.operation(), " ", shape.filter().empty() ? "{}" : Excerpt(shape.filter()),
                            shape.collation().empty() ? "" : " with a collation", " (",
                            PercentOfCalls(query->figures().calls(), all), ")"));
  }
  return StrCat("Of its ", all, " known requests, ", PercentOfCalls(calls, all),
                " name neither _id nor a unique value, and will ask all shards: ", absl::StrJoin(shapes, ", "), ".");
}

}  // namespace

std::vector<std::string> CostsOfSpreading(const v1::Collection& collection, const QueryList& queries,
                                          std::string_view field) {
  int64_t all = 0, inserts = 0, by_value = 0;
  std::vector<const v1::QueryStatistics*> to_all;
  for (const v1::QueryStatistics& query : queries) {
    const v1::QueryShape& shape = query.shape();
    const int64_t calls = query.figures().calls();
    all += calls;
    const Reach reach = ReachInSpread(collection, shape, field);
    if (Inserts(shape)) {
      inserts += calls;
    } else if (reach == Reach::kByValue) {
      by_value += calls;
    } else if (reach == Reach::kAllShards && calls > 0) {
      to_all.push_back(&query);
    }
  }
  std::vector<std::string> costs = {CostOfAskingAll(std::move(to_all), all)};
  if (by_value > 0)
    costs.push_back(
        StrCat("Requests by a unique value (", PercentOfCalls(by_value, all), ") will ask up to two shards."));
  std::vector<std::string> unique;
  for (const std::string& name : GlobalIndexesOfSpread(collection, field)) unique.push_back(Excerpt(name));
  if (!unique.empty()) {
    costs.push_back(
        StrCat("A write that takes a value of ", absl::StrJoin(unique, " or "), " will commit on two shards",
               unique.size() > 1 ? " or more" : "",
               inserts > 0 ? StrCat("; inserts are ", PercentOfCalls(inserts, all), " of its requests.") : "."));
  }
  return costs;
}

KeyJudgement JudgeKey(const document::ShardKeyPattern& key, const v1::Collection& collection,
                      const std::vector<std::string>& sample, const QueryList& queries) {
  KeyJudgement judgement;
  JudgeSpread(key, sample, &judgement);
  JudgeQueries(key, queries, &judgement);
  for (const v1::Index& index : collection.indexes()) {
    const auto has = [&](const std::string& path) { return document::FindDirect(index.key(), path).has_value(); };
    if (IsUniqueIndex(index) && !std::ranges::all_of(key.paths(), has))
      judgement.unique_indexes.push_back(index.name());
  }
  return judgement;
}

std::vector<std::string> MostComparedFields(const QueryList& queries, size_t most) {
  std::map<std::string, int64_t> calls;
  for (const v1::QueryStatistics& query : queries) {
    for (const std::string& path : query.shape().conditions().equal()) calls[path] += query.figures().calls();
  }
  std::vector<std::string> paths;
  paths.reserve(calls.size());
  for (const auto& [path, count] : calls) paths.push_back(path);
  std::ranges::stable_sort(paths, std::greater(), [&](const std::string& path) { return calls.at(path); });
  paths.resize(std::min(paths.size(), most));
  return paths;
}

}  // namespace terrane::workload
