#include "metadata/health/check.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

#include "common/base/status.h"
#include "common/base/units.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/node.h"
#include "metadata/range_text.h"
#include "migration/ranges.h"

namespace terrane::metadata {
namespace {

constexpr int kParallelAudits = 4;
// If the map changes while the shards are asked, the comparison is repeated, up to this many times in all.
constexpr int kMapTries = 5;
// A shard with several replicas may be electing a leader, so it is asked again for about three seconds.
constexpr int kElectionTries = 60;
constexpr std::chrono::milliseconds kBetweenTries(50);
// How often a check that waits for shards looks whether it was cancelled.
constexpr std::chrono::nanoseconds kLook = std::chrono::milliseconds(100);

absl::Status Over() {
  return absl::CancelledError("the client has gone, or this node is shutting down");
}

v1::CheckEvent Event(v1::CheckEvent::Kind kind, std::string text) {
  v1::CheckEvent event;
  event.set_kind(kind);
  event.set_text(std::move(text));
  return event;
}

bool SameDigest(const v1::Digest& a, const v1::Digest& b) {
  return a.high() == b.high() && a.low() == b.low() && a.count() == b.count() && a.bytes() == b.bytes();
}

struct Audited {
  v1::Chunk chunk;
  int tries = 0;
  absl::StatusOr<v1::AuditResponse> answer = absl::UnknownError("not asked");
};

// Runs a limited number of audits at once. Returns the results in the order in which they arrive.
class Audits {
 public:
  Audits(Node& node, MonotonicTime deadline, const std::function<bool()>& over)
      : node_(node), deadline_(deadline), over_(over) {}

  void Add(v1::Chunk chunk, int tries = 0) { waiting_.emplace_back(std::move(chunk), tries); }

  // Returns nullopt after the last result. A result without a chunk means that the check was cancelled or timed out.
  std::optional<Audited> Next() {
    StartSome();
    std::unique_lock lock(shared_->mutex);
    if (in_flight_ == 0) return std::nullopt;
    while (shared_->done.empty() && !over_()) {
      const std::chrono::nanoseconds left = deadline_ - node_.clock()->Now();
      if (left.count() <= 0) break;
      shared_->ready.wait_for(lock, std::min(left, kLook));
    }
    --in_flight_;
    if (over_()) return Audited{v1::Chunk(), 0, Over()};
    if (shared_->done.empty())
      return Audited{v1::Chunk(), 0, absl::DeadlineExceededError("the time for the check is over")};
    Audited next = std::move(shared_->done.front());
    shared_->done.pop_front();
    return next;
  }

 private:
  struct Shared {
    std::mutex mutex;
    std::condition_variable ready;
    std::deque<Audited> done;
  };

  void StartSome() {
    while (in_flight_ < kParallelAudits && !waiting_.empty()) {
      auto [chunk, tries] = std::move(waiting_.front());
      waiting_.pop_front();
      ++in_flight_;
      v1::AuditRequest request;
      request.set_copy_id(chunk.copy_id());
      *request.mutable_range() = chunk.range();
      const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline_ - node_.clock()->Now());
      node_.shards().Audit(chunk.shard(), request, std::max(left, std::chrono::milliseconds(1)),
                           [shared = shared_, chunk = chunk, tries = tries](absl::StatusOr<v1::AuditResponse> answer) {
                             std::lock_guard lock(shared->mutex);
                             shared->done.push_back({chunk, tries, std::move(answer)});
                             shared->ready.notify_all();
                           });
    }
  }

  Node& node_;
  const MonotonicTime deadline_;
  const std::function<bool()>& over_;
  std::deque<std::pair<v1::Chunk, int>> waiting_;  // with the number of tries so far
  int in_flight_ = 0;
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

// The chunks that hold the documents of `chunk` now. It may have been moved and split.
std::vector<v1::Chunk> ChunksIn(const State& state, const v1::Chunk& chunk) {
  std::vector<v1::Chunk> found;
  const State::CollectionEntry* const collection = state.FindCollection(CollectionId(chunk.collection_id()));
  if (collection == nullptr) return found;
  for (auto now = collection->chunks.lower_bound(chunk.range().min()); now != collection->chunks.end(); ++now) {
    if (!chunk.range().unbounded() && now->first >= chunk.range().max()) break;
    found.push_back(now->second);
  }
  return found;
}

std::optional<std::string> JudgeAudit(const Audited& audited, const std::string& where) {
  if (!audited.answer.ok())
    return StrCat("chunk ", where, " could not be audited: ", MessageOf(audited.answer.status()));
  const v1::AuditResponse& answer = *audited.answer;
  if (!SameDigest(answer.scanned().documents(), answer.running().documents())) {
    return StrCat("chunk ", where, " on ", audited.chunk.shard(), ": the data on disk (",
                  answer.scanned().documents().count(), " documents) does not match the digest in the log (",
                  answer.running().documents().count(), " documents)", answer.detail().empty() ? "" : ": ",
                  answer.detail());
  }
  if (!SameDigest(answer.scanned().retries(), answer.running().retries())) {
    return StrCat("chunk ", where, " on ", audited.chunk.shard(),
                  ": its retry records on disk do not match their digest", answer.detail().empty() ? "" : ": ",
                  answer.detail());
  }
  if (answer.misplaced() > 0) {
    return StrCat("chunk ", where, " on ", audited.chunk.shard(), " holds ", answer.misplaced(),
                  " documents whose shard key does not belong there");
  }
  if (!answer.index_problem().empty()) {
    return StrCat("chunk ", where, " on ", audited.chunk.shard(), ": ", answer.index_problem());
  }
  return std::nullopt;
}

}  // namespace

absl::Status RunCheck(Node& node, const v1::CheckRequest& request, MonotonicTime deadline,
                      const std::function<bool()>& over, const std::function<bool(v1::CheckEvent)>& emit) {
  TERRANE_RETURN_IF_ERROR(node.Barrier(deadline));
  const bool known = request.collection().empty() || node.Read([&](const State& state) {
    return state.FindCollection(request.collection()) != nullptr;
  });
  if (!known) return NoSuchCollection(node, request.collection());

  std::vector<std::string> findings;
  std::set<std::string> earlier;  // of the last try in which all shards answered
  v1::MetadataState state;
  for (int i = 0; i < kMapTries; ++i) {
    const MonotonicTime patience = node.clock()->Now() + std::chrono::seconds(5);
    state = node.Read([](const State& state) { return state.ToProto(); });
    const ShardReports reports = DescribeShards(node, std::min(deadline, patience), /*awaits_restarts=*/i == 0);
    findings = CompareMapWithShards(state, reports, request.collection());
    const uint64_t after = node.Read([](const State& state) { return state.revision().value(); });
    const bool absent = std::any_of(reports.begin(), reports.end(),
                                    [](const auto& report) { return absl::IsUnavailable(report.second.status()); });
    // During a series of moves the map never rests. A fault shows twice; what a move in between has caused does not.
    if (after != state.revision() && std::ranges::all_of(reports, [](const auto& one) { return one.second.ok(); })) {
      const auto before = std::exchange(earlier, std::set<std::string>(findings.begin(), findings.end()));
      if (!before.empty() && i + 1 == kMapTries)
        std::erase_if(findings, [&](const std::string& text) { return !before.contains(text); });
    }
    if (findings.empty() || (after == state.revision() && !absent)) break;
    // A shard that has just started is reached only at the next attempt to connect.
    if (absent && i + 1 < kMapTries) std::this_thread::sleep_for(2 * kBetweenTries);
  }
  // If the check was cancelled, shards that have not answered are not a problem to report.
  if (over()) return Over();

  std::map<uint32_t, const v1::Collection*> collections;
  for (const auto& collection : state.collections()) {
    if (collection.state() == v1::Collection::READY) collections[collection.id()] = &collection;
  }
  int64_t found = 0;
  int64_t chunks = 0;
  int64_t documents = 0;
  auto report = [&](std::string text) {
    ++found;
    return emit(Event(v1::CheckEvent::FINDING, std::move(text)));
  };
  for (std::string& text : findings) {
    if (!report(std::move(text))) return absl::CancelledError("the client has gone");
  }

  Audits audits(node, deadline, over);
  for (const auto& chunk : state.chunks()) {
    auto collection = collections.find(chunk.collection_id());
    if (collection == collections.end()) continue;
    if (!request.collection().empty() && collection->second->name() != request.collection()) continue;
    ++chunks;
    if (!request.skip_documents()) audits.Add(chunk);
  }
  int64_t all_chunks = chunks;
  if (!request.skip_documents()) chunks = 0;
  while (auto audited = audits.Next()) {
    if (audited->chunk.copy_id() == 0) return audited->answer.status();
    const v1::Collection& collection = *collections.at(audited->chunk.collection_id());
    bool moved = false;
    if (!audited->answer.ok()) {
      // If the chunk was moved or split in the meantime, a failed audit is not a problem to report.
      moved = node.Read([&](const State& state) {
        const v1::Chunk* now =
            state.FindChunk(CollectionId(audited->chunk.collection_id()), audited->chunk.range().min());
        return now == nullptr || now->copy_id() != audited->chunk.copy_id() ||
               !migration::SameRange(now->range(), audited->chunk.range());
      });
    }
    if (moved) {
      const std::vector<v1::Chunk> now = node.Read([&](const State& state) { return ChunksIn(state, audited->chunk); });
      for (const v1::Chunk& chunk : now) audits.Add(chunk);
      all_chunks += static_cast<int64_t>(now.size()) - 1;
      continue;
    }
    if (absl::IsUnavailable(audited->answer.status()) && audited->tries < kElectionTries &&
        node.Read([&](const State& state) {
          const v1::Shard* shard = state.FindShard(audited->chunk.shard());
          return shard != nullptr && shard->replicas_size() > 1;
        })) {
      std::this_thread::sleep_for(kBetweenTries);
      audits.Add(audited->chunk, audited->tries + 1);
      continue;
    }
    ++chunks;
    if (audited->answer.ok() && collection.entries_of() == 0)
      documents += audited->answer->scanned().documents().count();
    const std::string where = StrCat(collection.name(), " ", RangeText(collection, audited->chunk.range()));
    if (const auto wrong = JudgeAudit(*audited, where)) {
      if (!report(WithRangeText(*wrong, collection, audited->chunk.range()))) {
        return absl::CancelledError("the client has gone");
      }
    }
    v1::CheckEvent progress = Event(v1::CheckEvent::PROGRESS, StrCat(chunks, " of ", all_chunks, " chunks"));
    progress.set_chunks_checked(chunks);
    progress.set_documents_checked(documents);
    progress.set_findings(found);
    if (!emit(std::move(progress))) return absl::CancelledError("the client has gone");
  }
  std::string text =
      found == 0 ? "no problem found: " : StrCat(found, found == 1 ? " problem found: " : " problems found: ");
  StrAppend(&text, FormatCount(chunks), chunks == 1 ? " chunk, " : " chunks, ");
  StrAppend(&text, request.skip_documents()
                       ? std::string("documents not read")
                       : StrCat(FormatCount(documents), documents == 1 ? " document read" : " documents read"));
  v1::CheckEvent summary = Event(v1::CheckEvent::SUMMARY, std::move(text));
  summary.set_chunks_checked(chunks);
  summary.set_documents_checked(documents);
  summary.set_findings(found);
  emit(std::move(summary));
  return absl::OkStatus();
}

}  // namespace terrane::metadata
