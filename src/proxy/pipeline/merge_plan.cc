#include "proxy/pipeline/merge_plan.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "document/object_id.h"
#include "net/rpc/part_status.h"

namespace terrane::proxy {

std::vector<std::string> IdentifyingPaths(const document::ShardKeyPattern& pattern) {
  std::vector<std::string> paths = {"_id"};
  for (const std::string& path : pattern.paths()) {
    if (path != "_id") paths.push_back(path);
  }
  return paths;
}

bool MakesUnique(const v1::Index& index, const std::vector<std::string>& paths) {
  std::vector<std::string> fields;
  for (const document::Field& field : document::Fields(index.key())) fields.emplace_back(field.name);
  return index.unique() && index.state() == v1::Index::READY && index.filter().empty() &&
         std::is_permutation(fields.begin(), fields.end(), paths.begin(), paths.end());
}

absl::Status CheckCollationOfOutput(const query::Output& output, document::Collation of_pipeline,
                                    document::Collation of_source) {
  if (output.replaces_collection || of_pipeline.is_simple() || of_pipeline == of_source) return absl::OkStatus();
  return InvalidArgument("$merge cannot follow a collation, because it finds its matches by that of its target");
}

absl::StatusOr<MergedResult> MergedResult::Make(const query::Output* output, const std::vector<std::string>& on,
                                                std::string result) {
  using document::Type;
  MergedResult merged;
  merged.output_ = output;
  const bool needs_id = std::ranges::find(on, "_id") != on.end() && !document::FindDirect(result, "_id");
  merged.result_ = needs_id ? document::WithId(result) : std::move(result);
  document::Builder filter;
  for (const std::string& path : on) {
    const std::optional<document::ValueView> value = document::FindField(merged.result_, path);
    const bool is_null = value && value->type() == Type::kNull && path != "_id";
    if (!value || is_null || value->type() == Type::kUndefined || value->type() == Type::kArray)
      return InvalidArgument("each result needs a value for '", path, "' that is neither null nor an array");
    filter.Append(path, document::Builder().Append("$eq", *value));
    document::AppendKey(*value, &merged.key_);
  }
  merged.filter_ = filter.Finish();
  return merged;
}

absl::StatusOr<v1::BulkOperation> MergedResult::NextWrite(document::Evaluation* evaluation) const {
  using Matched = query::Output::Matched;
  const Matched matched = output_->when_matched;
  const bool upsert = output_->when_not_matched == query::Output::NotMatched::kInsert;
  v1::BulkOperation write;
  if (matched == Matched::kFail || inserts_) {
    write.set_insert(result_);
  } else if (matched == Matched::kReplace) {
    write.mutable_replace()->set_filter(filter_);
    write.mutable_replace()->set_replacement(result_);
    write.mutable_replace()->set_upsert(upsert);
  } else if (matched == Matched::kPipeline) {
    write.mutable_update()->set_filter(filter_);
    TERRANE_ASSIGN_OR_RETURN(*write.mutable_update()->mutable_update(), output_->UpdateFor(result_, evaluation));
  } else {
    // $set would take dots in names for paths.
    document::ArrayBuilder objects;
    objects.Add("$$ROOT");
    if (matched == Matched::kMerge) objects.Add(document::Builder().AppendDocument("$literal", result_));
    const document::Builder merged = document::Builder().Append("$mergeObjects", objects);
    write.mutable_update()->set_filter(filter_);
    write.mutable_update()->set_update(
        document::ArrayBuilder().Add(document::Builder().Append("$replaceWith", merged)).Finish());
  }
  return write;
}

absl::StatusOr<bool> MergedResult::IsDoneAfter(const v1::BulkResult& outcome) {
  using NotMatched = query::Output::NotMatched;
  const absl::Status status = outcome.code() == 0 ? absl::OkStatus() : rpc::StatusOfPart(outcome);
  if (inserts_ && absl::IsAlreadyExists(status)) {
    inserts_ = false;
    duplicate_ = status;
    return false;
  }
  TERRANE_RETURN_IF_ERROR(status);
  if (inserts_ || outcome.matched() > 0) return true;
  // If there is still no match, the insert has collided with another document.
  TERRANE_RETURN_IF_ERROR(duplicate_);
  if (output_->when_not_matched == NotMatched::kFail)
    return FailedPrecondition("no document matches ", document::ToRelaxedJson(filter_), ", and whenNotMatched is fail");
  using Matched = query::Output::Matched;
  const bool has_inserted = output_->when_matched == Matched::kReplace || output_->when_matched == Matched::kFail;
  inserts_ = !has_inserted && output_->when_not_matched == NotMatched::kInsert;
  return !inserts_;
}

}  // namespace terrane::proxy
