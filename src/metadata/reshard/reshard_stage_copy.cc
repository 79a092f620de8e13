// Brings retry records, documents and changes from the old chunks into the new ones.
#include <algorithm>
#include <iterator>
#include <utility>

#include "common/status.h"
#include "common/transaction_limits.h"
#include "metadata/reshard/reshard_plan.h"
#include "metadata/reshard/reshard_step.h"
#include "migration/limits.h"

namespace terrane::metadata {
namespace {

constexpr size_t kFillEntryBytes = 128 << 10;

// The limits of moves hold here, too. One shard is read at a time.
std::chrono::nanoseconds TimeForBytes(const migration::Limits& limits, size_t bytes) {
  std::chrono::nanoseconds time(0);
  for (const int64_t mb_per_s : {limits.shard_mb_per_s, limits.cluster_mb_per_s}) {
    if (mb_per_s > 0) time = std::max(time, std::chrono::nanoseconds(static_cast<int64_t>(bytes) * 1000 / mb_per_s));
  }
  return time;
}

}  // namespace

std::optional<v1::Chunk> ReshardStep::SourceChunkFrom(const std::string& min) const {
  return node_.Read([&](const State& state) -> std::optional<v1::Chunk> {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(record_.source()));
    if (entry == nullptr) return std::nullopt;
    const auto chunk = entry->chunks.lower_bound(min);
    return chunk == entry->chunks.end() ? std::nullopt : std::optional(chunk->second);
  });
}

absl::StatusOr<v1::RekeyedPage> ReshardStep::ReadChunk(const v1::Chunk& chunk, v1::ReadRekeyedRequest request) {
  request.mutable_route()->set_collection_id(chunk.collection_id());
  request.mutable_route()->set_copy_id(chunk.copy_id());
  *request.mutable_route()->mutable_range() = chunk.range();
  request.set_new_key(record_.new_key());
  request.set_most_bytes(kPageBytes);
  for (const v1::ReshardingProgress::Cursor& pin : progress_.cursors()) {
    if (pin.shard() == chunk.shard()) request.set_min_position(pin.position());
  }
  TERRANE_ASSIGN_OR_RETURN(auto answers, calls_.Ask({{chunk.shard(), request}}, Soon()));
  return std::get<v1::RekeyedPage>(std::move(answers.front()));
}

// A shard gets its next entry only when it has applied the one before.
absl::Status ReshardStep::Fill(std::vector<v1::Change> changes, MonotonicTime deadline) {
  ChunkTable chunks;
  node_.Read([&](const State& state) {
    if (const State::CollectionEntry* const target = state.FindCollection(CollectionId(record_.target())))
      chunks = target->chunks;
  });
  if (chunks.empty()) return Aborted("the new collection was dropped");
  auto entries = FillEntries(chunks, std::move(changes), kFillEntryBytes);
  for (size_t turn = 0;; ++turn) {
    Questions questions;
    for (auto& [shard, list] : entries) {
      if (turn >= list.size()) continue;
      v1::ReshardStep step;
      *step.mutable_entry() = std::move(list[turn]);
      step.mutable_entry()->mutable_move()->set_migration_id(record_.id());
      calls_.Number(step.mutable_entry());
      questions.push_back({shard, std::move(step)});
    }
    if (questions.empty()) return absl::OkStatus();
    TERRANE_RETURN_IF_ERROR(calls_.Ask(questions, std::min(deadline, Soon())).status());
  }
}

absl::Status ReshardStep::CopyPage() {
  const MonotonicTime began = calls_.Now();
  const std::optional<v1::Chunk> chunk = SourceChunkFrom(progress_.chunk());
  if (!chunk) return Aborted("the collection was dropped");
  const bool of_documents = progress_.has_retries();
  v1::ReadRekeyedRequest request;
  request.set_kind(of_documents ? v1::ReadRekeyedRequest::DOCUMENTS : v1::ReadRekeyedRequest::RETRIES);
  request.set_resume(progress_.resume());
  TERRANE_ASSIGN_OR_RETURN(v1::RekeyedPage page, ReadChunk(*chunk, std::move(request)));
  const size_t page_bytes = page.ByteSizeLong();
  int64_t bytes = 0;
  for (const v1::Change& change : page.changes()) bytes += static_cast<int64_t>(change.document().size());
  auto& changes = *page.mutable_changes();
  TERRANE_RETURN_IF_ERROR(
      Fill({std::make_move_iterator(changes.begin()), std::make_move_iterator(changes.end())}, MonotonicTime::max()));
  progress_.set_documents(progress_.documents() + (of_documents ? changes.size() : 0));
  progress_.set_bytes(progress_.bytes() + bytes);
  progress_.set_resume(page.resume());
  const bool is_last = page.done() && chunk->range().unbounded();
  if (page.done()) progress_.set_chunk(is_last ? "" : chunk->range().max());
  if (is_last) progress_.set_has_retries(true);
  TERRANE_RETURN_IF_ERROR(Advance(is_last && of_documents ? v1::Resharding::CATCHING_UP : v1::Resharding::COPYING));
  const migration::Limits limits =
      migration::ReadLimits([this](const std::string& name) { return node_.Setting(name); });
  return calls_.Sleep(began + TimeForBytes(limits, page_bytes) - calls_.Now());
}

absl::StatusOr<bool> ReshardStep::CopyChanges(const std::vector<uint64_t>& fences, MonotonicTime deadline) {
  Questions questions;
  for (const v1::ReshardingProgress::Cursor& cursor : progress_.cursors()) {
    v1::ReadRekeyedRequest request;
    request.set_kind(v1::ReadRekeyedRequest::CHANGES);
    request.mutable_route()->set_collection_id(record_.source());
    request.set_new_key(record_.new_key());
    request.set_after(cursor.position());
    request.set_min_position(fences.empty() ? cursor.position() : fences[questions.size()]);
    request.set_most_bytes(kPageBytes);
    questions.push_back({cursor.shard(), request});
  }
  TERRANE_ASSIGN_OR_RETURN(auto answers, calls_.Ask(questions, std::min(deadline, Soon())));
  std::vector<v1::Change> changes;
  for (migration::StepAnswer& answer : answers)
    std::ranges::move(*std::get<v1::RekeyedPage>(answer).mutable_changes(), std::back_inserter(changes));
  const auto count = static_cast<int64_t>(changes.size());
  TERRANE_RETURN_IF_ERROR(Fill(std::move(changes), deadline));
  progress_.set_changes(progress_.changes() + count);
  bool all = true;
  has_old_lock_ = false;
  for (int i = 0; i < progress_.cursors_size(); ++i) {
    const auto& page = std::get<v1::RekeyedPage>(answers[static_cast<size_t>(i)]);
    progress_.mutable_cursors(i)->set_position(page.reached());
    all = all && page.done();
    has_old_lock_ = has_old_lock_ || std::chrono::milliseconds(page.locked_ms()) >= kOldLock;
  }
  return all;
}

}  // namespace terrane::metadata
