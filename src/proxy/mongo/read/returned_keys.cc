#include "proxy/mongo/read/returned_keys.h"

#include <algorithm>

#include "document/index/index_key.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/collations.h"
#include "proxy/mongo/read/local_pipeline.h"

namespace terrane::mongo {
namespace {

void AddKeyScans(const v1::PlanStage& stage, std::vector<const v1::PlanStage*>* scans) {
  if (stage.name().ends_with("IXSCAN")) scans->push_back(&stage);
  for (const v1::PlanStage& input : stage.inputs()) AddKeyScans(input, scans);
}

// Whether each document has one entry, which consists of its own values.
bool HasPlainKeys(const v1::PlanStage& scan, const std::vector<v1::Index>& indexes) {
  const auto index = std::ranges::find(indexes, scan.index(), &v1::Index::name);
  if (index == indexes.end()) return !scan.arrays();
  const absl::StatusOr<document::IndexKey> key = document::IndexKey::Of(*index);
  return !scan.arrays() && key.ok() && key->kind() == document::IndexKey::Kind::kPlain;
}

// The expression that makes the key of a document.
absl::StatusOr<Builder> KeyOfPlans(const v1::ExplainResponse& plans, const std::vector<v1::Index>& indexes) {
  std::vector<const v1::PlanStage*> scans;
  for (const v1::ShardPlans& shard : plans.shards()) {
    for (const v1::PlanStage& plan : shard.chosen()) AddKeyScans(plan, &scans);
  }
  if (scans.empty()) return Builder();
  for (const v1::PlanStage* scan : scans) {
    if (scan->key() == scans.front()->key() && HasPlainKeys(*scan, indexes)) continue;
    return Error(Code::kNotImplemented,
                 "returnKey is supported for a search in one ordinary index without arrays; name one with hint");
  }
  ArrayBuilder pairs;  // the names may have dots
  for (const Field& part : Fields(scans.front()->key()))
    pairs.Add(ArrayBuilder().Add(Object("$literal", part.name)).Add(StrCat("$", part.name)));
  return Object("$arrayToObject", ArrayBuilder().Add(pairs));
}

}  // namespace

Task AnswerWithKeys(Command& command, const v1::FindRequest& find, const CursorOptions& options) {
  v1::ExplainRequest question;
  v1::ExplainResponse plans;
  question.set_collection(command.collection);
  *question.mutable_read() = command.read;
  *question.mutable_find() = find;
  question.mutable_find()->clear_projection();
  std::vector<v1::Index> indexes;
  absl::Status status = co_await FetchIndexes(command, &indexes);
  if (status.ok()) status = co_await command.Call(&proxy::DocumentHandlers::Explain, question, &plans);
  if (!status.ok() && !IsMissingCollection(status)) co_return status;
  const absl::StatusOr<Builder> key = KeyOfPlans(plans, indexes);
  if (!key.ok()) co_return key.status();
  const std::string stages = WithCollation(AskedCollation::OfFilter(find.filter()),
                                           StagesOfFind(find).Add(Object("$replaceWith", *key)).Finish());
  CursorOptions of_pipeline = options;
  of_pipeline.search = find.search();
  of_pipeline.may_use_disk = !find.search().without_disk();
  co_return co_await AnswerWithPipeline(command, stages, of_pipeline);
}

}  // namespace terrane::mongo
