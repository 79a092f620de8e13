// analyzeShardKey measures the documents, and judges the requests that the proxies have counted.
#include <algorithm>
#include <cmath>

#include "absl/strings/match.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/mongo/sharding/key_values.h"
#include "proxy/mongo/sharding/layout.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::mongo {
namespace {

ValueView PartOfResult(std::string_view result, std::string_view name) {
  return FindDirect(result, name).value_or(ValueView());
}

// They give {sampled, distinct, arrays, common: [{_id, n}]}.
ArrayBuilder StagesOfFrequencies(const document::ShardKeyPattern& pattern, int64_t sample, int64_t documents) {
  constexpr int kCommonValues = 5;
  ArrayBuilder stages, arrays;
  for (size_t i = 0; i < pattern.paths().size(); ++i) arrays.Add(Object("$isArray", StrCat("$_id.", i)));
  if (sample < documents) stages.Add(Object("$sample", Object("size", sample)));
  stages.Add(Object("$group", Object("_id", ValuesOfKey(pattern)).Append("n", Object("$sum", 1))));
  const Builder common =
      Object("n", kCommonValues).Append("sortBy", Object("n", -1).Append("_id", 1)).Append("output", "$$ROOT");
  return stages.Add(Object("$group", Object("_id", 0)
                                         .Append("sampled", Object("$sum", "$n"))
                                         .Append("distinct", Object("$sum", 1))
                                         .Append("arrays", Object("$max", Object("$or", arrays)))
                                         .Append("common", Object("$topN", common))));
}

// Spearman's coefficient between the places of the ids and their own order.
double RankCorrelation(const std::vector<std::string>& ids) {
  std::vector<std::string> sorted = ids;
  std::ranges::sort(sorted);
  double squares = 0, places = 0;
  for (const std::string& id : ids) {
    const double distance = static_cast<double>(std::ranges::lower_bound(sorted, id) - sorted.begin()) - places++;
    squares += distance * distance;
  }
  return 1 - 6 * squares / (places * (places * places - 1));
}

// Shards keep no order of insertion, but an ObjectId tells its time.
Task MeasureMonotonicity(Command& command, const document::ShardKeyPattern& pattern, int64_t distinct, Builder* out) {
  constexpr int kSample = 1000;
  constexpr double kLeastOfMonotonic = 0.7;  // as in MongoDB
  if (pattern.hashed() || distinct == 1) {
    out->Append("type", "not monotonic");
    co_return absl::OkStatus();
  }
  // Chance decides among equal keys, and from a hashed field on.
  Builder order;
  for (size_t i = 0; i < pattern.hashed_field().value_or(pattern.paths().size()); ++i) order.Append(StrCat(i), 1);
  ArrayBuilder stages;
  stages.Add(Object("$sample", Object("size", kSample)))
      .Add(Object("$replaceWith",
                  ValuesOfKey(pattern).Append("id", "$_id").Append("chance", Object("$rand", Builder()))));
  stages.Add(Object("$sort", order.Append("chance", 1)));
  std::vector<std::string> ids;
  const std::function<bool(std::string_view)> take = [&ids](std::string_view result) {
    if (const ValueView id = PartOfResult(result, "id"); id.type() == Type::kObjectId)
      ids.emplace_back(id.AsObjectId());
    return true;
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadKeys(command, stages, take));
  if (ids.size() < 2) {
    out->Append("type", "unknown");
    co_return absl::OkStatus();
  }
  const double coefficient = RankCorrelation(ids);
  out->Append("recordIdCorrelationCoefficient", coefficient)
      .Append("type", std::abs(coefficient) >= kLeastOfMonotonic ? "monotonic" : "not monotonic");
  co_return absl::OkStatus();
}

Task TellOfKeyValues(Command& command, const document::ShardKeyPattern& pattern, const CollectionSizes& sizes,
                     int64_t sample) {
  const ArrayBuilder stages = StagesOfFrequencies(pattern, sample, sizes.total.documents);
  std::string sums;
  const std::function<bool(std::string_view)> take = [&sums](std::string_view result) {
    sums = result;
    return true;
  };
  TERRANE_CO_RETURN_IF_ERROR(co_await ReadKeys(command, stages, take));
  if (sums.empty()) co_return Error(Code::kIllegalOperation, command.collection, " has no documents to analyze");
  if (PartOfResult(sums, "arrays").AsBool())
    co_return Error(Code::kBadValue, pattern.ToString(), " cannot be a shard key: a document has an array in it");
  const bool shows_values = MaySeeValues(command, pattern);
  Builder hidden;
  for (const std::string& path : pattern.paths()) hidden.Append(path, "###");
  ArrayBuilder common;
  for (const Field& element : Fields(PartOfResult(sums, "common").AsDocument())) {
    const std::string_view group = element.value.AsDocument();
    common.Add(Object("value", shows_values ? NamedValues(pattern, PartOfResult(group, "_id").AsDocument()) : hidden)
                   .Append("frequency", PartOfResult(group, "n").AsInt64()));
  }
  const int64_t distinct = PartOfResult(sums, "distinct").AsInt64();
  Builder monotonicity;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureMonotonicity(command, pattern, distinct, &monotonicity));
  const auto is_on_key = [&pattern](const v1::Index& index) { return MakesKeyUnique(index, pattern.spec()); };
  Builder found = Object("numDocsTotal", sizes.total.documents).Append("avgDocSizeBytes", sizes.total.Average());
  found.Append("numDocsSampled", PartOfResult(sums, "sampled").AsInt64());
  found.Append("isUnique", SameKey(pattern.spec(), IdIndex().key()) || std::ranges::any_of(sizes.indexes, is_on_key));
  found.Append("numDistinctValues", distinct).Append("mostCommonValues", common).Append("monotonicity", monotonicity);
  command.reply.Append("keyCharacteristics", found);
  co_return absl::OkStatus();
}

// How many shards the requests of a shape would ask, in MongoDB's words.
std::string_view ReachOfShape(const document::ShardKeyPattern& pattern, const v1::QueryShape& shape) {
  const auto is_pinned = [&shape](const std::string& path) {
    return std::ranges::count(shape.conditions().equal(), path) > 0;
  };
  if (std::ranges::all_of(pattern.paths(), is_pinned)) return "SingleShard";
  const auto narrows = [&pattern](const v1::QueryShape::Conditions& conditions) {
    const std::string& first = pattern.paths().front();
    return std::ranges::count(conditions.equal(), first) > 0 || std::ranges::count(conditions.among(), first) > 0 ||
           (!pattern.hashed() && std::ranges::count(conditions.range(), first) > 0);
  };
  const bool each_narrows = !shape.alternatives().empty() && std::ranges::all_of(shape.alternatives(), narrows);
  return each_narrows || narrows(shape.conditions()) ? "MultiShard" : "ScatterGather";
}

// Calls of the gRPC API count as the like commands.
std::string_view CommandOfShape(const v1::QueryShape& shape) {
  for (const char* const name : {"findAndModify", "find", "aggregate", "count", "distinct", "update", "delete"}) {
    if (absl::StartsWithIgnoreCase(shape.operation(), name)) return name;
  }
  return shape.operation() == "Replace" ? "update" : "";
}

Builder RequestDistribution(const document::ShardKeyPattern& pattern, const v1::ListQueriesResponse& listed,
                            bool of_reads) {
  using Names = std::vector<std::string_view>;
  const Names names =
      of_reads ? Names{"find", "aggregate", "count", "distinct"} : Names{"update", "delete", "findAndModify"};
  std::map<std::string_view, int64_t> by_command, by_reach;
  int64_t total = 0;
  for (const v1::QueryStatistics& query : listed.queries()) {
    const std::string_view name = CommandOfShape(query.shape());
    if (std::ranges::count(names, name) == 0) continue;
    total += query.figures().calls();
    by_command[name] += query.figures().calls();
    by_reach[ReachOfShape(pattern, query.shape())] += query.figures().calls();
  }
  Builder counts = Object("total", total);
  for (const std::string_view name : names) counts.Append(name, by_command[name]);
  Builder distribution = Object("sampleSize", counts);
  if (total == 0) return distribution;
  for (const std::string_view reach : {"SingleShard", "MultiShard", "ScatterGather"})
    distribution.Append(StrCat("percentageOf", reach, of_reads ? "Reads" : "Writes"),
                        100.0 * static_cast<double>(by_reach[reach]) / static_cast<double>(total));
  return distribution;
}

std::optional<double> ReadSampleRate(Arguments& arguments) {
  const std::optional<ValueView> given = arguments.Any("sampleRate");
  if (!given) return std::nullopt;
  const double rate =
      given->type() == Type::kDouble ? given->AsDouble() : static_cast<double>(given->ToInt64().value_or(0));
  if (std::isnan(rate) || rate <= 0 || rate > 1)
    arguments.Fail(Error(Code::kBadValue, "sampleRate must be above 0, and at most 1"));
  if (arguments.Any("sampleSize")) arguments.Fail(Error(Code::kInvalidOptions, "give either sampleRate or sampleSize"));
  return rate;
}

}  // namespace

Task AnalyzeShardKey(Command& command) {
  constexpr int64_t kUsualSample = 10'000'000;
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  arguments.Require("key");
  const std::string_view key = arguments.Document("key");
  const bool of_values = arguments.Flag("keyCharacteristics", true),
             of_requests = arguments.Flag("readWriteDistribution", true);
  if (!of_values && !of_requests)
    arguments.Fail(Error(Code::kInvalidOptions, "keyCharacteristics or readWriteDistribution must be true"));
  const std::optional<double> rate = ReadSampleRate(arguments);
  int64_t sample = arguments.Count("sampleSize").value_or(kUsualSample);
  if (sample == 0) arguments.Fail(Error(Code::kBadValue, "sampleSize must be 1 or greater"));
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  TERRANE_CO_ASSIGN_OR_RETURN(const auto pattern, document::ShardKeyPattern::Parse(key.empty() ? kEmptyDocument : key));
  CollectionSizes sizes;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureCollection(command, &sizes));
  if (rate) sample = static_cast<int64_t>(std::ceil(*rate * static_cast<double>(sizes.total.documents)));
  if (of_values) TERRANE_CO_RETURN_IF_ERROR(co_await TellOfKeyValues(command, pattern, sizes, sample));
  if (!of_requests) co_return absl::OkStatus();
  v1::ListQueriesRequest request;
  v1::ListQueriesResponse listed;
  request.set_scope(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &listed));
  command.reply.Append("readDistribution", RequestDistribution(pattern, listed, /*of_reads=*/true));
  command.reply.Append("writeDistribution", RequestDistribution(pattern, listed, /*of_reads=*/false));
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
