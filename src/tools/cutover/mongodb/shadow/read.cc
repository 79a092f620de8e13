#include "tools/cutover/mongodb/shadow/read.h"

#include <algorithm>
#include <array>
#include <set>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cluster/workload/filter_shape.h"
#include "common/base/plural.h"
#include "common/base/strings.h"
#include "document/extended_json.h"
#include "tools/cutover/differences.h"
#include "tools/cutover/mongodb/shadow/fields.h"
#include "tools/importer/mongo_connection.h"

namespace terrane::cutover::mongodb {
namespace {

using document::ArrayBuilder;
using document::Builder;

std::vector<document::Field> StagesOf(std::string_view command) {
  std::vector<document::Field> stages;
  for (const document::Field& stage : document::Fields(tools::DocumentAt(command, "pipeline")))
    stages.push_back(FirstOf(stage.value.IsContainer() ? stage.value.AsDocument() : ""));
  return stages;
}

Builder WithId(std::string_view sort) {
  Builder total;
  for (const document::Field& field : document::Fields(sort)) total.AppendElement(field.element);
  return document::FindDirect(sort, "_id") || document::FindDirect(sort, "$natural") ? total : total.Append("_id", 1);
}

ArrayBuilder StagesWithTotalOrder(std::string_view command) {
  ArrayBuilder stages;
  bool is_sorted = false;
  for (const document::Field& stage : StagesOf(command)) {
    if (!is_sorted && IsAmong(stage.name, {"$limit", "$skip", "$group", "$bucket", "$facet"}))
      stages.Add(Builder().Append("$sort", WithId("")));
    const bool sorts = stage.name == "$sort" && stage.value.IsContainer();
    stages.Add(sorts ? Builder().Append("$sort", WithId(stage.value.AsDocument()))
                     : Builder().AppendElement(stage.element));
    if (stage.name == "$sortByCount")
      stages.Add(Builder().Append("$sort", Builder().Append("count", -1).Append("_id", 1)));
    is_sorted = (is_sorted || IsAmong(stage.name, {"$sort", "$sortByCount", "$limit", "$skip"})) &&
                !IsAmong(stage.name, {"$group", "$unionWith"});
  }
  return stages;
}

// `loosely`: the order of elements and fields does not count.
std::string Canonical(document::ValueView value, bool loosely) {
  if (value.type() == document::Type::kDouble) return absl::StrFormat("d%.10g", value.AsDouble());
  if (!value.IsContainer())
    return StrCat(static_cast<int>(value.type()), ":", value.bytes().size(), ":", value.bytes());
  const bool is_array = value.type() == document::Type::kArray;
  std::vector<std::string> parts;
  for (const document::Field& field : document::Fields(value.AsDocument()))
    parts.push_back(StrCat(is_array ? "" : field.name, "=", Canonical(field.value, loosely)));
  if (loosely) std::sort(parts.begin(), parts.end());
  return StrCat(is_array ? "[" : "{", absl::StrJoin(parts, ","), "}");
}

// Each with the document that it stands for.
std::vector<std::pair<std::string, std::string_view>> CanonicalAnswer(std::string_view command,
                                                                      const std::vector<std::string>& documents) {
  bool is_ordered = !tools::DocumentAt(command, "sort").empty(), loosely = FirstOf(command).name == "distinct";
  for (const document::Field& stage : StagesOf(command)) {
    is_ordered = (is_ordered || stage.name == "$sort") && !IsAmong(stage.name, {"$group", "$unionWith"});
    loosely = loosely || IsAmong(stage.name, {"$group", "$bucket", "$lookup", "$graphLookup", "$facet"});
  }
  std::vector<std::pair<std::string, std::string_view>> answer;
  answer.reserve(documents.size());
  for (const std::string& bson : documents)
    answer.emplace_back(Canonical(document::ValueView(document::Type::kDocument, bson), loosely), bson);
  if (!is_ordered) std::sort(answer.begin(), answer.end());
  return answer;
}

}  // namespace

std::optional<ShadowRead> ShadowRead::Of(std::string_view database, std::string_view command) {
  const document::Field first = FirstOf(command);
  if (!IsAmong(first.name, {"find", "aggregate", "count", "distinct"}) ||
      first.value.type() != document::Type::kString || tools::NumberAt(command, "tailable") != 0 ||
      tools::NumberAt(command, "explain") != 0)
    return std::nullopt;
  for (const document::Field& stage : StagesOf(command)) {
    if (IsAmong(stage.name, {"$out", "$merge", "$changeStream", "$collStats", "$indexStats", "$planCacheStats"}))
      return std::nullopt;
  }
  Builder kept;
  std::set<std::string_view> seen;
  for (const document::Field& field : document::Fields(command)) {
    if (!seen.insert(field.name).second) return std::nullopt;  // a second pipeline could write
    if (field.name == first.name ||
        IsAmong(field.name, {"filter", "query", "key", "pipeline", "sort", "projection", "hint", "skip", "limit", "min",
                             "max", "returnKey", "showRecordId", "collation", "let", "allowDiskUse"}))
      kept.AppendElement(field.element);
  }
  if (first.name == "aggregate") kept.Append("cursor", Builder());
  return ShadowRead{std::string(database), std::string(first.value.AsString()), kept.Finish()};
}

std::string ShadowRead::Shape() const {
  std::string shape = StrCat(database, ".", collection, " ", FirstOf(command).name);
  for (const document::Field& field : document::Fields(command)) {
    if (IsAmong(field.name, {"filter", "query", "pipeline", "projection"}) && field.value.IsContainer()) {
      StrAppend(&shape, field.name == "projection" ? " projection " : " ",
                workload::ShapeOf(field.value.AsDocument(), false));
    } else if (IsAmong(field.name, {"key", "sort", "hint", "collation"})) {
      StrAppend(&shape, " ", field.name, " ", workload::Excerpt(document::ToRelaxedJson(field.value)));
    } else if (IsAmong(field.name, {"skip", "limit", "min", "max", "returnKey", "showRecordId"})) {
      StrAppend(&shape, " ", field.name);
    }
  }
  return shape;
}

Builder ShadowRead::Fields() const {
  Builder fields;
  for (const document::Field& field : document::Fields(command)) fields.AppendElement(field.element);
  return fields;
}

ShadowRead ShadowRead::WithTotalOrder() const {
  Builder total;
  for (const document::Field& field : document::Fields(command)) {
    if (field.name == "pipeline") total.Append("pipeline", StagesWithTotalOrder(command));
    if (!IsAmong(field.name, {"pipeline", "sort"})) total.AppendElement(field.element);
  }
  if (FirstOf(command).name == "find") total.Append("sort", WithId(tools::DocumentAt(command, "sort")));
  return {database, collection, total.Finish()};
}

bool ShadowRead::AreSame(const std::vector<std::string>& a, const std::vector<std::string>& b) const {
  if (a == b) return true;
  const auto same = [](const auto& one, const auto& other) { return one.first == other.first; };
  return std::ranges::equal(CanonicalAnswer(command, a), CanonicalAnswer(command, b), same);
}

std::string ShadowRead::DescribeDifference(const std::vector<std::string>& of_mongodb,
                                           const std::vector<std::string>& of_terrane) const {
  if (of_mongodb.size() != of_terrane.size())
    return StrCat(tools::Plural(std::ssize(of_mongodb), "result"), " in MongoDB, ",
                  tools::Count(std::ssize(of_terrane)), " in Terrane");
  const auto ours = CanonicalAnswer(command, of_terrane), theirs = CanonicalAnswer(command, of_mongodb);
  size_t at = 0;
  while (at + 1 < ours.size() && ours[at].first == theirs[at].first) ++at;
  const std::optional<document::ValueView> id = document::FindDirect(theirs[at].second, "_id");
  return workload::Excerpt(StrCat(id ? "the result with _id " + document::ToRelaxedJson(*id) : "a result",
                                  " differs in ", DifferentFields(theirs[at].second, ours[at].second)));
}

}  // namespace terrane::cutover::mongodb
