#include "shard/jobs/expiry.h"

#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/routing/write_options.h"
#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "document/builder.h"
#include "document/collection_kind.h"
#include "migration/ownership/convert.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

struct ExpiryRule {
  std::string name;    // for the log
  std::string filter;  // of the expired documents
};

document::Builder OlderThan(std::string_view path, int64_t seconds, WallTime now) {
  const auto before = document::Value::Date(now.count() - seconds * 1000);
  return document::Builder().Append(path, document::Builder().Append("$lte", before));
}

std::vector<ExpiryRule> ExpiryRules(const IndexesOfCopy& schema, WallTime now) {
  std::vector<ExpiryRule> rules;
  // The planner finds these documents by the index `_time_`, or by the order or the index of `_id`.
  if (const v1::CollectionOptions& options = schema.options; options.has_expire_after_seconds()) {
    const document::Collation collation =
        document::Collation::FromBson(options.collation()).value_or(document::Collation());
    const std::string_view field = document::ExpiringField(options);
    rules.push_back(
        {std::string(field), collation.InFilter(OlderThan(field, options.expire_after_seconds(), now).Finish())});
  }
  for (const CopyIndex& index : schema.indexes) {
    const v1::Index& definition = index.record.definition();
    if (!definition.has_expire_after_seconds() || !index.HasAll() || index.IsVariant()) continue;
    document::ArrayBuilder conditions;
    conditions.Add(OlderThan(index.key->parts()[0].path, definition.expire_after_seconds(), now));
    // Only documents that are in the index expire.
    if (!definition.filter().empty()) conditions.AddDocument(definition.filter());
    rules.push_back(
        {definition.name(), index.key->collation().InFilter(document::Builder().Append("$and", conditions).Finish())});
  }
  return rules;
}

}  // namespace

void Expiry::Run(WallTime now, const std::function<bool()>& stopping) {
  const auto all = core_.applier->AllIndexes();
  if (all->empty() || !core_.proposer->ServingTerm().ok()) return;
  const auto ownership = core_.applier->View();
  for (const auto& [copy, indexes] : *all) {
    // The old collection of a resharding decides what expires, until the switch.
    if (ownership->FillingOf(indexes->collection) != nullptr) continue;
    if (indexes->write_gate.closed()) continue;
    for (const ExpiryRule& rule : ExpiryRules(*indexes, now)) {
      for (const OwnedChunk* chunk : ownership->OfCopy(copy)) {
        if (chunk->state != ChunkState::kOwned || stopping()) continue;
        const absl::Status status = Expire(*chunk, rule.filter, stopping);
        if (status.ok() || absl::IsUnavailable(status) || absl::IsAborted(status))
          continue;  // the next round tries again
        LogWarn("shard", "could not delete expired documents; trying again later",
                {{"copy", copy}, {"index", rule.name}, {"status", status}});
      }
    }
  }
}

absl::Status Expiry::Expire(const OwnedChunk& chunk, const std::string& filter, const std::function<bool()>& stopping) {
  struct Call {
    v1::ShardWriteRequest request;
    v1::ShardWriteResponse response;
    std::promise<absl::Status> done;
  };
  std::string resume;
  while (!stopping()) {
    auto call = std::make_shared<Call>();
    v1::Route* route = call->request.mutable_route();
    route->set_collection_id(chunk.collection.value());
    route->set_copy_id(chunk.copy.value());
    route->set_token(chunk.token.value());
    route->set_name_revision(PresentNameRevision(core_, chunk.copy));
    *route->mutable_range() = ToProto(chunk.range);
    v1::WriteStatement& statement = *call->request.add_statements();
    statement.set_kind(v1::WriteStatement::DELETE);
    statement.set_scope(v1::WriteStatement::ALL);
    *statement.mutable_range() = route->range();
    statement.set_filter(filter);
    routing::MoveOptionsToFields(&statement);
    statement.mutable_progress()->set_resume(resume);
    writes_.Write({}, &call->request, &call->response,
                  [call](absl::Status status) { call->done.set_value(std::move(status)); });
    TERRANE_RETURN_IF_ERROR(call->done.get_future().get());
    const v1::RangeProgress& progress = call->response.results(0).ranges(0);
    if (progress.done()) return absl::OkStatus();
    resume = progress.resume();
  }
  return absl::OkStatus();
}

}  // namespace terrane::shard
