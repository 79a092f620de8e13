#include "shard/jobs/expiry.h"

#include <future>
#include <memory>
#include <utility>

#include "common/logging.h"
#include "common/status.h"
#include "document/builder.h"
#include "ownership/convert.h"
#include "routing/write_options.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Only documents that are in the index expire.
std::string FilterOfExpired(const CopyIndex& index, WallTime now) {
  using document::Builder;
  const v1::Index& definition = index.record.definition();
  const auto before = document::Value::Date(now.count() - definition.expire_after_seconds() * 1000);
  document::ArrayBuilder conditions;
  conditions.Add(Builder().Append(index.key->parts()[0].path, Builder().Append("$lte", before)));
  if (!definition.filter().empty()) conditions.AddDocument(definition.filter());
  return index.key->collation().InFilter(Builder().Append("$and", conditions).Finish());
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
    for (const CopyIndex& index : indexes->indexes) {
      if (!index.record.definition().has_expire_after_seconds() || !index.HasAll()) continue;
      const std::string filter = FilterOfExpired(index, now);
      for (const OwnedChunk* chunk : ownership->OfCopy(copy)) {
        if (chunk->state != ChunkState::kOwned || stopping()) continue;
        const absl::Status status = Expire(*chunk, filter, stopping);
        if (status.ok() || absl::IsUnavailable(status) || absl::IsAborted(status))
          continue;  // the next round tries again
        LogWarn("shard", "could not delete expired documents; trying again later",
                {{"copy", copy}, {"index", index.record.definition().name()}, {"status", status}});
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
