// Only for clusters below feature level 12, whose shards cannot send documents to each other: the leader passes them on.
// It stores its progress as older versions do, because one of those may take over.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "metadata/reshard/reshard_plan.h"
#include "metadata/reshard/reshard_step.h"
#include "net/rpc/reshard_entries.h"

namespace terrane::metadata {

absl::Status ReshardStep::RelayCopy() {
  const MonotonicTime began = calls_.Now();
  const std::optional<v1::Chunk> chunk = SourceChunkFrom(progress_.chunk());
  if (!chunk) return Aborted("the collection was dropped");
  const bool of_documents = progress_.has_retries();
  v1::ReadRekeyedRequest request = ForChunk(*chunk, {});
  request.set_kind(of_documents ? v1::ReadRekeyedRequest::DOCUMENTS : v1::ReadRekeyedRequest::RETRIES);
  request.set_resume(progress_.resume());
  TERRANE_ASSIGN_OR_RETURN(const auto answers, RelayPages({{chunk->shard(), request}}, MonotonicTime::max()));
  const v1::RekeyedSent& sent = answers.front();
  const v1::RekeyedPage& page = sent.last_page();
  progress_.set_documents(progress_.documents() + (of_documents ? sent.changes() : 0));
  progress_.set_bytes(progress_.bytes() + sent.document_bytes());
  progress_.set_resume(page.resume());
  const bool is_last = page.done() && chunk->range().unbounded();
  if (page.done()) progress_.set_chunk(is_last ? "" : chunk->range().max());
  if (is_last) progress_.set_has_retries(true);
  TERRANE_RETURN_IF_ERROR(Advance(is_last && of_documents ? v1::Resharding::CATCHING_UP : v1::Resharding::COPYING));
  return KeepToLimit(PaceOfSenders(LimitsOfMoves(), /*senders=*/1, /*receivers=*/1), began, sent.bytes());
}

absl::StatusOr<std::vector<v1::RekeyedSent>> ReshardStep::RelayPages(const Questions& reads, MonotonicTime deadline) {
  TERRANE_ASSIGN_OR_RETURN(auto answers, calls_.Ask(reads, std::min(deadline, Soon())));
  std::vector<v1::RekeyedSent> all;
  google::protobuf::RepeatedPtrField<v1::Change> changes;
  for (migration::StepAnswer& answer : answers) {
    auto& page = std::get<v1::RekeyedPage>(answer);
    v1::RekeyedSent& sent = all.emplace_back();
    sent.set_changes(page.changes_size());
    sent.set_bytes(static_cast<int64_t>(page.ByteSizeLong()));
    for (v1::Change& change : *page.mutable_changes()) {
      sent.set_document_bytes(sent.document_bytes() + std::ssize(change.document()));
      changes.Add(std::move(change));
    }
    page.clear_changes();
    *sent.mutable_last_page() = page;
  }
  TERRANE_ASSIGN_OR_RETURN(const v1::ReshardStep round, NewRound());
  auto entries = rpc::FillEntries(round.send().new_chunks(), round.entry(), std::move(changes));
  // Each entry has its own number, so a shard gets its next one only when it has applied the one before.
  for (size_t turn = 0;; ++turn) {
    Questions questions;
    for (auto& [shard, list] : entries) {
      if (turn >= list.size()) continue;
      v1::ReshardStep step;
      *step.mutable_entry() = std::move(list[turn]);
      calls_.Number(step.mutable_entry());
      questions.push_back({shard, std::move(step)});
    }
    if (questions.empty()) return all;
    TERRANE_RETURN_IF_ERROR(calls_.Ask(questions, std::min(deadline, Soon())).status());
  }
}

}  // namespace terrane::metadata
