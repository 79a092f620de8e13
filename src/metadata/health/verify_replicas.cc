#include "metadata/health/verify_replicas.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <condition_variable>
#include <future>
#include <map>
#include <set>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "metadata/catalog/collection_frontend.h"
#include "metadata/health/verify_entries.h"
#include "metadata/node.h"
#include "metadata/range_text.h"
#include "metadata/shard_reports.h"
#include "metadata/state/global_indexes.h"
#include "net/rpc/status.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::metadata {
namespace {

constexpr int64_t kPartsOfARange = 64;
constexpr size_t kMostPlaces = 10;   // that are named for one replica and chunk
constexpr int kTriesForAChunk = 50;  // it may move, or its shard may elect a leader
constexpr std::chrono::milliseconds kBetweenTriesForAChunk(100);
constexpr int kEntriesOfARepair = 256;
constexpr int kRoundsOfARepair = 20;  // each reads the whole copy
constexpr std::chrono::seconds kTimeForAnAnswer(3);
constexpr std::chrono::seconds kBetweenUsesOfAView(10);

using AdminStub = v1::ShardAdmin::Stub;

bool Equal(const v1::Digest& a, const v1::Digest& b) {
  return a.high() == b.high() && a.low() == b.low() && a.count() == b.count() && a.bytes() == b.bytes();
}
bool Equal(const v1::ChunkDigest& a, const v1::ChunkDigest& b) {
  return Equal(a.documents(), b.documents()) && Equal(a.retries(), b.retries());
}

std::string HowItDiffers(const v1::ChunkDigest& sound, const v1::ChunkDigest& damaged) {
  const int64_t missing = sound.documents().count() - damaged.documents().count();
  if (missing != 0) return missing > 0 ? "a document is missing" : "a document is too many";
  return Equal(sound.documents(), damaged.documents()) ? "a retry record differs" : "a document has other content";
}

// What a replica has on its disk for one chunk.
struct ReplicaHash {
  v1::ShardReplica replica;
  absl::StatusOr<v1::HashViewResponse> answer;

  bool AgreesWithItself() const { return answer.ok() && Equal(scanned(), answer->running()); }
  const v1::ChunkDigest& scanned() const { return answer->parts(0).digest(); }
};

class ReplicaVerification {
 public:
  ReplicaVerification(Node* node, rpc::ChannelPool* pool, MonotonicTime deadline, const std::function<bool()>* over,
                      const std::function<void(v1::CheckEvent)>* emit)
      : node_(*node), pool_(pool), deadline_(deadline), over_(*over), emit_(*emit) {}

  absl::Status Run(const v1::VerifyCollectionRequest& request) {
    TERRANE_RETURN_IF_ERROR(node_.Barrier(deadline_));
    TERRANE_RETURN_IF_ERROR(VerifyChunks(request.collection(), request.repair()));
    for (const v1::Collection collection = collection_; const v1::Index& index : collection.indexes()) {
      if (index.unique() && index.global().stage() == v1::GlobalIndex::READY)
        TERRANE_RETURN_IF_ERROR(VerifyGlobal(collection, index, request.repair()));
    }
    for (const auto& [shard, replicas] : damaged_) {
      if (request.repair()) Repair(shard, replicas);
    }
    Tell(v1::CheckEvent::SUMMARY, StrCat(findings_, " found"));
    return absl::OkStatus();
  }

 private:
  absl::Status VerifyChunks(const std::string& name, bool repairs) {
    for (std::optional<std::string> next = ""; next;) {
      v1::Chunk chunk;
      absl::Status status;
      for (int tries = 0; tries < kTriesForAChunk; ++tries) {
        if (over_()) return absl::CancelledError("the client has gone, or this node is shutting down");
        if (!LookUp(name, *next, &chunk)) return NoSuchCollection(node_, name);
        status = VerifyChunk(chunk);
        if (status.ok()) VerifyIndexes(chunk, repairs);
        if (!absl::IsUnavailable(status)) break;
        std::this_thread::sleep_for(kBetweenTriesForAChunk);
      }
      if (absl::IsFailedPrecondition(status) || absl::IsDeadlineExceeded(status)) return status;
      if (!status.ok()) Report(StrCat("chunk ", Where(chunk), " could not be verified: ", MessageOf(status)));
      ++chunks_;
      Tell(v1::CheckEvent::PROGRESS, StrCat(FormatCount(documents_), " documents"));
      next = chunk.range().unbounded() ? std::nullopt : std::optional(chunk.range().max());
    }
    return absl::OkStatus();
  }

  absl::Status VerifyGlobal(const v1::Collection& collection, const v1::Index& index, bool repairs) {
    const std::pair counted(chunks_, documents_);
    TERRANE_RETURN_IF_ERROR(VerifyChunks(NameOfEntries(index.global().entries()), repairs));
    std::tie(chunks_, documents_) = counted;
    collection_ = collection;
    int64_t told = 0;
    const auto goes_on = [&](int64_t seen) {
      if (std::exchange(told, seen) != seen)
        Tell(v1::CheckEvent::PROGRESS, StrCat("index ", index.name(), ": ", FormatCount(seen), " documents"));
      return over_() ? absl::CancelledError("the client has gone, or this node is shutting down") : absl::OkStatus();
    };
    const absl::StatusOr<std::vector<std::string>> findings = VerifyEntries(node_, collection, index, repairs, goes_on);
    if (absl::IsCancelled(findings.status())) return findings.status();
    if (!findings.ok())
      Report(StrCat("index ", index.name(), " could not be verified: ", MessageOf(findings.status())));
    for (const std::string& finding : findings.value_or(std::vector<std::string>())) Report(finding);
    return absl::OkStatus();
  }

  bool LookUp(const std::string& name, const std::string& key, v1::Chunk* chunk) {
    return node_.Read([&](const State& state) {
      const State::CollectionEntry* const entry = state.FindCollection(name);
      if (entry == nullptr) return false;
      collection_ = entry->record;
      *chunk = *state.FindChunk(CollectionId(collection_.id()), key);
      // A lost chunk is still on a removed shard, which has no replicas.
      const v1::Shard* const shard = state.FindShard(chunk->shard());
      shard_ = shard == nullptr ? v1::Shard() : *shard;
      shard_.set_name(chunk->shard());
      return true;
    });
  }
  std::string Where(const v1::Chunk& chunk) const {
    return StrCat(collection_.name(), " ", RangeText(collection_, chunk.range()));
  }
  void Tell(v1::CheckEvent::Kind kind, std::string text) const {
    v1::CheckEvent event;
    event.set_kind(kind);
    event.set_text(std::move(text));
    event.set_chunks_checked(chunks_);
    event.set_documents_checked(documents_);
    event.set_findings(findings_);
    emit_(std::move(event));
  }
  void Report(std::string text) {
    ++findings_;
    Tell(v1::CheckEvent::FINDING, std::move(text));
  }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Ask(const std::string& endpoint,
                               grpc::Status (AdminStub::*method)(grpc::ClientContext*, const Request&, Response*),
                               const Request& request, std::chrono::nanoseconds limit) const {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + limit);
    Response response;
    auto call = std::async(std::launch::async, [&] {
      return (v1::ShardAdmin::NewStub(pool_->Get(endpoint, shard_.name())).get()->*method)(&context, request,
                                                                                           &response);
    });
    while (call.wait_for(kBetweenTriesForAChunk) != std::future_status::ready) {
      if (over_()) context.TryCancel();
    }
    TERRANE_RETURN_IF_ERROR(rpc::FromGrpc(call.get()));
    return response;
  }
  absl::StatusOr<v1::HashViewResponse> Hash(const v1::ShardReplica& replica, const std::vector<v1::KeyRange>& ranges,
                                            int64_t part_bytes = 0) const {
    v1::HashViewRequest request;
    request.set_position(position_);
    request.mutable_ranges()->Add(ranges.begin(), ranges.end());
    request.set_part_bytes(part_bytes);
    TERRANE_ASSIGN_OR_RETURN(v1::HashViewResponse response,
                             Ask(replica.endpoint(), &AdminStub::HashView, request,
                                 ranges.empty() ? kTimeForAnAnswer : deadline_ - node_.clock()->Now()));
    if (std::cmp_less(response.parts_size(), ranges.size())) return Internal("the replica has left out a range");
    return response;
  }

  absl::Status KeepViews(const v1::Chunk& chunk, std::vector<ReplicaAnswer>* replicas) {
    if (asked_shards_.insert(shard_.name()).second) ReconnectReplicas(pool_, shard_);
    *replicas = AskReplicas(pool_, shard_, kTimeForAnAnswer);
    const auto leader =
        std::ranges::find_if(*replicas, [](const auto& one) { return one.report && one.report->leader(); });
    if (leader == replicas->end()) return Unavailable("shard ", shard_.name(), " has no leader");
    v1::KeepViewRequest request;
    request.mutable_entry()->set_copy_id(chunk.copy_id());
    const auto kept = Ask(leader->replica.endpoint(), &AdminStub::KeepView, request, kTimeForAnAnswer);
    if (absl::IsUnimplemented(kept.status()))
      return FailedPrecondition("shard ", shard_.name(), " has an older program");
    if (!kept.ok())
      return absl::IsFailedPrecondition(kept.status()) ? kept.status() : Unavailable(MessageOf(kept.status()));
    position_ = kept->position();
    leader_ = leader->replica.endpoint();
    return absl::OkStatus();
  }

  // A replica forgets a view that is not used for a minute, and another replica may hash for much longer.
  void KeepViewsInUse(const std::vector<ReplicaAnswer>& replicas, const std::stop_token& stop) const {
    v1::HashViewRequest request;
    request.set_position(position_);
    request.add_ranges();  // an empty one
    // Guards no field; the wait needs a lock.
    Mutex mutex;
    MutexLock lock(mutex);
    std::condition_variable_any stopped;
    while (!stopped.wait_for(lock, stop, kBetweenUsesOfAView, [&] { return stop.stop_requested(); })) {
      for (const ReplicaAnswer& one : replicas)
        Ask(one.replica.endpoint(), &AdminStub::HashView, request, kTimeForAnAnswer).IgnoreError();
    }
  }

  // kUnavailable: try again.
  absl::Status VerifyChunk(const v1::Chunk& chunk) {
    std::vector<ReplicaAnswer> replicas;
    TERRANE_RETURN_IF_ERROR(KeepViews(chunk, &replicas));
    const absl::Cleanup forget_views = [&] {
      for (const ReplicaAnswer& one : replicas) {
        if (one.report) Hash(one.replica, {}).IgnoreError();
      }
    };
    const std::jthread keeper([&](const std::stop_token& stop) { KeepViewsInUse(replicas, stop); });
    std::vector<std::future<ReplicaHash>> running;
    running.reserve(replicas.size());
    for (const ReplicaAnswer& one : replicas) {
      running.push_back(std::async(std::launch::async, [&] {
        return ReplicaHash{one.replica,
                           one.report ? Hash(one.replica, {chunk.range()}) : Unavailable("it does not answer")};
      }));
    }
    std::vector<ReplicaHash> hashes;
    hashes.reserve(running.size());
    for (std::future<ReplicaHash>& one : running) hashes.push_back(one.get());
    if (std::ranges::any_of(hashes,
                            [](const ReplicaHash& one) { return one.answer.ok() && !one.answer->has_running(); }))
      return Unavailable("shard ", shard_.name(), " has no chunk with this range");
    Judge(chunk, hashes);
    return absl::OkStatus();
  }

  // The replica that most others agree with. Null: there is none, or two groups of the same size disagree.
  static const ReplicaHash* Soundest(const std::vector<ReplicaHash>& hashes) {
    const auto sound = std::ranges::count_if(hashes, &ReplicaHash::AgreesWithItself);
    for (const ReplicaHash& one : hashes) {
      if (!one.AgreesWithItself()) continue;
      const auto agree = [&](const ReplicaHash& other) {
        return other.AgreesWithItself() && Equal(other.scanned(), one.scanned());
      };
      if (2 * std::ranges::count_if(hashes, agree) > sound) return &one;
    }
    return nullptr;
  }

  void Judge(const v1::Chunk& chunk, const std::vector<ReplicaHash>& hashes) {
    const ReplicaHash* const sound = Soundest(hashes);
    if (sound != nullptr) documents_ += sound->scanned().documents().count();
    sound_.clear();
    for (const ReplicaHash& one : hashes) {
      if (sound != nullptr && one.AgreesWithItself() && Equal(one.scanned(), sound->scanned())) {
        sound_.push_back(one.replica);
        continue;
      }
      const std::string subject =
          StrCat("replica ", one.replica.replica_id(), " of ", shard_.name(), ", chunk ", Where(chunk));
      if (!one.answer.ok() || sound == nullptr) doubtful_.insert(shard_.name());
      if (!one.answer.ok()) {
        Report(StrCat(subject, ": not verified: ", MessageOf(one.answer.status())));
      } else if (sound == nullptr) {
        Report(StrCat(
            subject, ": ",
            one.AgreesWithItself() ? "the replicas disagree" : HowItDiffers(one.answer->running(), one.scanned()),
            ", and no replica is known to be sound. Compare with a backup"));
      } else {
        damaged_[shard_.name()][one.replica.replica_id()] = one.replica.endpoint();
        std::vector<std::string> places;
        const absl::Status located = Locate(*sound, one, sound->answer->parts(0), one.scanned(), &places);
        if (!located.ok()) places.push_back(StrCat("the search for the keys has failed: ", MessageOf(located)));
        if (places.empty()) places.emplace_back("its documents are right, but not its running digest");
        if (places.size() >= kMostPlaces) places.emplace_back("perhaps more");
        Report(StrCat(subject, ": ", absl::StrJoin(places, "; ")));
      }
    }
  }

  absl::Status Locate(const ReplicaHash& sound, const ReplicaHash& damaged, const v1::RangeDigest& right,
                      const v1::ChunkDigest& wrong, std::vector<std::string>* places) const {
    if (Equal(right.digest(), wrong) || places->size() >= kMostPlaces) return absl::OkStatus();
    const int64_t bytes = right.digest().documents().bytes() + right.digest().retries().bytes();
    TERRANE_ASSIGN_OR_RETURN(const v1::HashViewResponse parts,
                             Hash(sound.replica, {right.range()}, bytes / kPartsOfARange + 1));
    if (parts.parts_size() == 1) {
      places->push_back(StrCat(HowItDiffers(right.digest(), wrong), " in ", RangeText(collection_, right.range())));
      return absl::OkStatus();
    }
    std::vector<v1::KeyRange> ranges;
    for (const v1::RangeDigest& part : parts.parts()) ranges.push_back(part.range());
    TERRANE_ASSIGN_OR_RETURN(const v1::HashViewResponse theirs, Hash(damaged.replica, ranges));
    for (int i = 0; i < parts.parts_size(); ++i)
      TERRANE_RETURN_IF_ERROR(Locate(sound, damaged, parts.parts(i), theirs.parts(i).digest(), places));
    return absl::OkStatus();
  }

  absl::StatusOr<v1::AuditIndexesResponse> AuditIndexes(const v1::ShardReplica& replica, uint32_t copy) const {
    v1::AuditIndexesRequest request;
    request.set_copy_id(copy);
    request.set_min_position(position_);
    return Ask(replica.endpoint(), &AdminStub::AuditIndexes, request, deadline_ - node_.clock()->Now());
  }

  // The chunks of a copy share their indexes, so these are read once for all of them.
  void VerifyIndexes(const v1::Chunk& chunk, bool repair) {
    if (collection_.indexes().empty() || !audited_.emplace(chunk.shard(), chunk.copy_id()).second) return;
    std::vector<std::future<absl::StatusOr<v1::AuditIndexesResponse>>> audits;
    audits.reserve(sound_.size());
    for (const v1::ShardReplica& replica : sound_)
      audits.push_back(std::async(std::launch::async, [&] { return AuditIndexes(replica, chunk.copy_id()); }));
    for (const auto& audit : audits) audit.wait();
    for (size_t i = 0; i < audits.size(); ++i) {
      const absl::StatusOr<v1::AuditIndexesResponse> found = audits[i].get();
      const std::string subject =
          StrCat("replica ", sound_[i].replica_id(), " of ", shard_.name(), ", ", collection_.name());
      if (absl::IsUnimplemented(found.status()) || absl::IsNotFound(found.status())) {
        Tell(v1::CheckEvent::FINDING,
             StrCat(subject, ": indexes not verified, because ",
                    absl::IsNotFound(found.status()) ? "the chunk has just moved" : "it runs an older version"));
      } else if (!found.ok()) {
        Report(StrCat(subject, ": indexes not verified: ", MessageOf(found.status())));
      } else if (!found->places().empty()) {
        const int others = found->wrong_size() - found->places_size();
        Report(
            StrCat(subject, ": ", absl::StrJoin(found->places(), "; "),
                   others > 0 ? StrCat("; and ", found->more() ? "at least " : "", FormatCount(others), " more") : ""));
        if (!repair) continue;
        const absl::Status repaired = RepairIndexes(sound_[i], chunk.copy_id(), *found);
        Tell(v1::CheckEvent::FINDING,
             StrCat(subject, ": the indexes are ", repaired.ok() ? "repaired" : "not repaired: ", MessageOf(repaired)));
      }
    }
  }

  absl::Status RepairIndexes(const v1::ShardReplica& replica, uint32_t copy, v1::AuditIndexesResponse found) {
    for (int round = 0; round < kRoundsOfARepair && !found.wrong().empty(); ++round) {
      for (int first = 0; first < found.wrong_size(); first += kEntriesOfARepair) {
        v1::RepairIndexes request;
        request.set_copy_id(copy);
        request.mutable_entries()->Add(found.wrong().begin() + first,
                                       found.wrong().begin() + std::min(first + kEntriesOfARepair, found.wrong_size()));
        TERRANE_ASSIGN_OR_RETURN(const v1::StepResponse logged,
                                 Ask(leader_, &AdminStub::RepairIndexEntries, request, kTimeForAnAnswer));
        position_ = logged.position();
      }
      TERRANE_ASSIGN_OR_RETURN(found, AuditIndexes(replica, copy));
    }
    if (found.places().empty()) return absl::OkStatus();
    return FailedPrecondition(found.places(0), ". Drop the index, and create it again");
  }

  // Whether the other voters are a majority now, and have all that the leader had when this call began.
  bool CanDoWithout(const v1::Shard& shard, const std::map<uint64_t, std::string>& damaged) const {
    const auto voters = std::ranges::count(shard.replicas(), false, &v1::ShardReplica::learner);
    std::optional<uint64_t> needed;
    const auto is_sound = [&](const ReplicaAnswer& one) {
      return !one.replica.learner() && !damaged.contains(one.replica.replica_id()) && one.report &&
             one.report->problem().empty() && needed && one.report->applied() >= *needed;
    };
    for (const MonotonicTime end = node_.clock()->Now() + kTimeForAnAnswer; node_.clock()->Now() < end;) {
      const std::vector<ReplicaAnswer> answers = AskReplicas(pool_, shard, kTimeForAnAnswer);
      for (const ReplicaAnswer& one : answers) {
        if (!needed && one.report && one.report->leader()) needed = one.report->applied();
      }
      if (2 * std::ranges::count_if(answers, is_sound) > voters) return true;
      std::this_thread::sleep_for(kBetweenTriesForAChunk);
    }
    return false;
  }

  // A replica that starts again has no vote for a while, so the others must be a majority without it.
  void Repair(const std::string& name, const std::map<uint64_t, std::string>& replicas) const {
    const v1::Shard shard =
        node_.Read([&](const State& state) { return state.IsRemoved(name) ? v1::Shard() : *state.FindShard(name); });
    if (doubtful_.contains(name) || !CanDoWithout(shard, replicas))
      return Tell(v1::CheckEvent::FINDING,
                  StrCat("shard ", name, " is not repaired: too few of its replicas are known to be sound"));
    for (const auto& [id, endpoint] : replicas) {
      v1::RejoinRequest request;
      request.set_why(
          StrCat("terrane verify has found that its copy of ", collection_.name(), " differs from the others"));
      const absl::Status asked = Ask(endpoint, &AdminStub::Rejoin, request, kTimeForAnAnswer).status();
      Tell(v1::CheckEvent::FINDING,
           StrCat("replica ", id, " of ", name,
                  asked.ok() ? " now copies all data from the others; terrane status shows when it votes again"
                             : StrCat(" may not have begun its repair: ", MessageOf(asked))));
    }
  }

  Node& node_;
  rpc::ChannelPool* const pool_;
  const MonotonicTime deadline_;
  const std::function<bool()>& over_;
  const std::function<void(v1::CheckEvent)>& emit_;

  // Of the present chunk:
  v1::Collection collection_;
  std::set<std::string> asked_shards_;
  v1::Shard shard_;
  uint64_t position_ = 0;
  std::string leader_;
  std::vector<v1::ShardReplica> sound_;  // whose documents are right

  std::set<std::pair<std::string, uint32_t>> audited_;  // the copies whose indexes were read
  int64_t chunks_ = 0;
  int64_t documents_ = 0;
  int64_t findings_ = 0;
  std::map<std::string, std::map<uint64_t, std::string>> damaged_;  // by shard and replica: its endpoint
  std::set<std::string> doubtful_;  // shards with a replica that is neither known to be sound nor to be damaged
};

}  // namespace

absl::Status VerifyReplicas(Node& node, rpc::ChannelPool* pool, const v1::VerifyCollectionRequest& request,
                            MonotonicTime deadline, const std::function<bool()>& over,
                            const std::function<void(v1::CheckEvent)>& emit) {
  return ReplicaVerification(&node, pool, deadline, &over, &emit).Run(request);
}

}  // namespace terrane::metadata
