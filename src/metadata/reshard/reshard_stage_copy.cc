// Brings retry records, documents and changes from the old chunks into the new ones.
#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/limits/transaction_limits.h"
#include "metadata/reshard/reshard_places.h"
#include "metadata/reshard/reshard_plan.h"
#include "metadata/reshard/reshard_step.h"

namespace terrane::metadata {
namespace {

// After this time, progress is stored and an operator is heard.
constexpr std::chrono::milliseconds kCopyRound(500);
// The governors and a slow receiver make a round longer.
constexpr std::chrono::seconds kLongestCopyRound(10);

}  // namespace

std::optional<v1::Chunk> ReshardStep::SourceChunkFrom(const std::string& min) const {
  return node_.Read([&](const State& state) -> std::optional<v1::Chunk> {
    const State::CollectionEntry* const entry = state.FindCollection(CollectionId(record_.source()));
    if (entry == nullptr) return std::nullopt;
    const auto chunk = entry->chunks.lower_bound(min);
    return chunk == entry->chunks.end() ? std::nullopt : std::optional(chunk->second);
  });
}

v1::ReadRekeyedRequest ReshardStep::ForChunk(const v1::Chunk& chunk, v1::ReadRekeyedRequest request) const {
  request.mutable_route()->set_collection_id(chunk.collection_id());
  request.mutable_route()->set_copy_id(chunk.copy_id());
  *request.mutable_route()->mutable_range() = chunk.range();
  request.set_new_key(record_.new_key());
  request.set_allow_missing_key(record_.allow_missing_key());
  request.set_most_bytes(kPageBytes);
  for (const v1::ReshardingProgress::Cursor& pin : progress_.cursors()) {
    if (pin.shard() == chunk.shard()) request.set_min_position(pin.position());
  }
  return request;
}

absl::StatusOr<v1::RekeyedPage> ReshardStep::ReadChunk(const v1::Chunk& chunk, v1::ReadRekeyedRequest request) {
  TERRANE_ASSIGN_OR_RETURN(auto answers, calls_.Ask({{chunk.shard(), ForChunk(chunk, std::move(request))}}, Soon()));
  return std::get<v1::RekeyedPage>(std::move(answers.front()));
}

absl::StatusOr<v1::ReshardStep> ReshardStep::NewRound() {
  v1::ReshardStep round;
  *round.mutable_entry() = Entry(record_.target(), v1::ReshardEntry::FILL);
  calls_.Number(round.mutable_entry());
  v1::RekeyedSending& send = *round.mutable_send();
  node_.Read([&](const State& state) {
    const State::CollectionEntry* const target = state.FindCollection(CollectionId(record_.target()));
    if (target == nullptr) return;
    for (const auto& [min, chunk] : target->chunks) {
      v1::Route& route = *send.add_new_chunks();
      route.set_shard(chunk.shard());
      route.set_copy_id(chunk.copy_id());
      *route.mutable_range() = chunk.range();
    }
  });
  if (send.new_chunks().empty()) return Aborted("the new collection was dropped");
  for (const std::string& shard : ShardsOf(record_.target())) {
    v1::RekeyedSending::Receiver& receiver = *send.add_receivers();
    receiver.set_shard(shard);
    for (const std::string& endpoint : node_.Endpoints(shard)) receiver.add_endpoints(endpoint);
  }
  return round;
}

absl::Status ReshardStep::KeepToLimit(const v1::MovePace& pace, MonotonicTime began, int64_t bytes) const {
  if (pace.most_mb_per_s() == 0) return absl::OkStatus();
  const std::chrono::microseconds time(static_cast<int64_t>(static_cast<double>(bytes) / pace.most_mb_per_s()));
  return calls_.Sleep(began + time - calls_.Now());
}

absl::Status ReshardStep::CopyRound() {
  const MonotonicTime began = calls_.Now();
  const ChunkTable chunks = node_.Read([&](const State& state) {
    const State::CollectionEntry* const source = state.FindCollection(CollectionId(record_.source()));
    return source == nullptr ? ChunkTable() : source->chunks;
  });
  if (chunks.empty()) return Aborted("the collection was dropped");
  const v1::ReshardPlaces places = PlacesOfCopy(progress_, chunks);
  TERRANE_ASSIGN_OR_RETURN(v1::ReshardStep round, NewRound());
  const v1::MovePace pace = PaceOfSenders(LimitsOfMoves(), static_cast<size_t>(places.places_size()),
                                          static_cast<size_t>(round.send().receivers_size()));
  *round.mutable_send()->mutable_pace() = pace;
  round.mutable_send()->set_for_ms(kCopyRound.count());
  const bool of_documents = progress_.has_retries();
  Questions questions;
  for (const v1::ReshardPlaces::Place& place : places.places()) {
    v1::ReshardStep step = round;
    for (auto chunk = chunks.lower_bound(place.chunk()); chunk != chunks.end(); ++chunk) {
      if (chunk->second.shard() != place.shard()) continue;
      v1::ReadRekeyedRequest& read = *step.mutable_send()->add_reads() = ForChunk(chunk->second, {});
      read.set_kind(of_documents ? v1::ReadRekeyedRequest::DOCUMENTS : v1::ReadRekeyedRequest::RETRIES);
      if (chunk->first == place.chunk()) read.set_resume(place.resume());
    }
    questions.push_back({place.shard(), std::move(step)});
  }
  TERRANE_ASSIGN_OR_RETURN(const auto answers, calls_.Ask(questions, began + kLongestCopyRound));
  v1::ReshardPlaces next;
  int64_t most_bytes = 0;
  for (size_t i = 0; i < answers.size(); ++i) {
    const v1::RekeyedSent& sent = std::get<v1::ReshardAnswer>(answers[i]).sent();
    progress_.set_documents(progress_.documents() + (of_documents ? sent.changes() : 0));
    progress_.set_bytes(progress_.bytes() + sent.document_bytes());
    most_bytes = std::max(most_bytes, sent.bytes());
    const auto& reads = std::get<v1::ReshardStep>(questions[i].request).send().reads();
    if (sent.reads_done() >= reads.size()) continue;
    v1::ReshardPlaces::Place& place = *next.add_places();
    place.set_shard(questions[i].shard);
    place.set_chunk(reads[sent.reads_done()].route().range().min());
    place.set_resume(sent.last_page().resume());
  }
  SetPlacesOfCopy(next, &progress_);
  const bool has_all = of_documents && next.places().empty();
  TERRANE_RETURN_IF_ERROR(Advance(has_all ? v1::Resharding::CATCHING_UP : v1::Resharding::COPYING));
  return KeepToLimit(pace, began, most_bytes);
}

absl::StatusOr<std::vector<v1::RekeyedSent>> ReshardStep::SendPages(Questions reads, MonotonicTime deadline) {
  TERRANE_ASSIGN_OR_RETURN(const v1::ReshardStep round, NewRound());
  for (ReshardCalls::Question& question : reads) {
    v1::ReshardStep step = round;
    *step.mutable_send()->add_reads() = std::get<v1::ReadRekeyedRequest>(question.request);
    question.request = std::move(step);
  }
  TERRANE_ASSIGN_OR_RETURN(const auto answers, calls_.Ask(reads, std::min(deadline, Soon())));
  std::vector<v1::RekeyedSent> sent;
  sent.reserve(answers.size());
  for (const migration::StepAnswer& answer : answers) sent.push_back(std::get<v1::ReshardAnswer>(answer).sent());
  return sent;
}

absl::StatusOr<bool> ReshardStep::CopyChanges(const std::vector<uint64_t>& fences, MonotonicTime deadline) {
  Questions questions;
  for (const v1::ReshardingProgress::Cursor& cursor : progress_.cursors()) {
    v1::ReadRekeyedRequest request;
    request.set_kind(v1::ReadRekeyedRequest::CHANGES);
    request.mutable_route()->set_collection_id(record_.source());
    request.set_new_key(record_.new_key());
    request.set_allow_missing_key(record_.allow_missing_key());
    request.set_after(cursor.position());
    request.set_min_position(fences.empty() ? cursor.position() : fences[questions.size()]);
    request.set_most_bytes(kPageBytes);
    questions.push_back({cursor.shard(), request});
  }
  TERRANE_ASSIGN_OR_RETURN(const auto answers,
                           relays_ ? RelayPages(questions, deadline) : SendPages(questions, deadline));
  bool all = true;
  has_old_lock_ = false;
  for (int i = 0; i < progress_.cursors_size(); ++i) {
    const v1::RekeyedSent& sent = answers[static_cast<size_t>(i)];
    const v1::RekeyedPage& page = sent.last_page();
    progress_.set_changes(progress_.changes() + sent.changes());
    progress_.mutable_cursors(i)->set_position(page.reached());
    all = all && page.done();
    has_old_lock_ = has_old_lock_ || std::chrono::milliseconds(page.locked_ms()) >= kOldLock;
  }
  return all;
}

}  // namespace terrane::metadata
