#include "metadata/shard_reports.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <set>
#include <thread>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "metadata/node.h"
#include "metadata/waiting.h"
#include "migration/ranges.h"
#include "net/rpc/reconnect.h"
#include "net/rpc/status.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::metadata {

namespace {

// How long to wait for a shard that may be electing a leader.
constexpr std::chrono::seconds kElectionPatience{3};
constexpr std::chrono::milliseconds kBetweenRounds(50);
constexpr std::chrono::seconds kAnswerPatience{2};
constexpr std::chrono::milliseconds kAnswerAttempt{700};
// A channel fails at once between two tries to connect, even if the shard is back (rpc/channel.cc).
constexpr std::chrono::milliseconds kReconnectPatience{500};

using Questions = std::map<std::string, v1::DescribeRequest>;  // by shard

// `attempt` limits one call. A call without an answer is repeated while the shard may be electing a leader.
// A shard with one replica holds no election, and is asked again only until `lone_patience`.
ShardReports Describe(Node& node, const Questions& questions, MonotonicTime deadline, MonotonicTime attempt,
                      MonotonicTime lone_patience = {}) {
  std::map<std::string, Waiting<absl::StatusOr<v1::DescribeResponse>>> waiting;
  for (const auto& [name, question] : questions) waiting[name];
  const std::set<std::string> replicated = node.Read([](const State& state) {
    std::set<std::string> names;
    for (const auto& [name, shard] : state.shards()) {
      if (shard.replicas_size() > 1) names.insert(name);
    }
    return names;
  });
  const MonotonicTime patience = std::min(deadline, node.clock()->Now() + kElectionPatience);
  ShardReports reports;
  while (!waiting.empty()) {
    const MonotonicTime began = node.clock()->Now();
    const auto until = [&](const std::string& name) {
      return replicated.contains(name) ? std::min(deadline, began + attempt) : deadline;
    };
    for (auto& [name, answer] : waiting) {
      const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until(name) - began);
      answer = {};
      node.shards().Describe(
          name, questions.at(name), std::max(left, std::chrono::milliseconds(1)),
          [answer = answer](absl::StatusOr<v1::DescribeResponse> report) { answer.Set(std::move(report)); });
    }
    std::erase_if(waiting, [&](const auto& asked) {
      absl::StatusOr<v1::DescribeResponse> report =
          absl::DeadlineExceededError(StrCat("shard ", asked.first, " did not answer in time"));
      if (auto answer = asked.second.Wait(until(asked.first))) report = *std::move(answer);
      const bool nobody = absl::IsUnavailable(report.status()) || absl::IsDeadlineExceeded(report.status());
      if (nobody &&
          node.clock()->Now() < (replicated.contains(asked.first) ? patience : std::min(patience, lone_patience)))
        return false;
      reports.emplace(asked.first, std::move(report));
      return true;
    });
    if (!waiting.empty()) std::this_thread::sleep_for(kBetweenRounds);
  }
  return reports;
}

}  // namespace

ShardReports DescribeShards(Node& node, MonotonicTime deadline, bool awaits_restarts) {
  Questions all;
  node.Read([&](const State& state) {
    for (const auto& [name, shard] : state.shards()) all[name];
  });
  const MonotonicTime now = node.clock()->Now();
  return Describe(node, all, deadline, deadline - now, awaits_restarts ? now + kReconnectPatience : MonotonicTime());
}

ShardReports DescribeCollections(Node& node, const std::vector<uint32_t>& collections, MonotonicTime deadline,
                                 bool by_index) {
  std::map<std::string, std::set<uint32_t>> copies;
  node.Read([&](const State& state) {
    for (const uint32_t id : collections) {
      const State::CollectionEntry* const entry = state.FindCollection(CollectionId(id));
      if (entry == nullptr) continue;
      for (const auto& [min, chunk] : entry->chunks) {
        copies[chunk.shard()].insert(chunk.copy_id());
        // The move may switch before the shards answer.
        if (const v1::Migration* const move = state.FindMigration(chunk.migration_id())) {
          copies[move->source()].insert(move->source_copy());
          copies[move->target()].insert(move->target_copy());
        }
      }
    }
  });
  Questions questions;
  for (const auto& [shard, ids] : copies) {
    questions[shard].mutable_copies()->Add(ids.begin(), ids.end());
    questions[shard].set_by_index(by_index);
  }
  const MonotonicTime now = node.clock()->Now();
  // A caller with a short deadline must still learn which shard is silent.
  const MonotonicTime patience = std::min<MonotonicTime>(kReconnectPatience, (deadline - now) / 4);
  return Describe(node, questions, deadline, deadline - now, now + patience);
}

absl::StatusOr<v1::SessionList> ListDroppedSessions(Node& node, const std::string& shard, MonotonicTime deadline) {
  constexpr size_t kMostSessions = 200'000;  // each proxy gets the list
  std::map<uint64_t, int64_t> last_numbers;
  Questions question;
  v1::PlaceOfRecord& place = *question[shard].mutable_dropped_records();
  for (bool has_more = true; has_more;) {
    if (last_numbers.size() > kMostSessions || node.clock()->Now() >= deadline) {
      return FailedPrecondition("shard ", shard, " keeps many retry records of collections that were dropped or ",
                                "resharded. Repeat the command 30 minutes after that");
    }
    TERRANE_ASSIGN_OR_RETURN(const v1::DescribeResponse page,
                             std::move(Describe(node, question, deadline, kElectionPatience).at(shard)));
    const v1::SessionList& sessions = page.dropped_sessions();
    for (int i = 0; i < std::min(sessions.names_size(), sessions.last_numbers_size()); ++i) {
      int64_t& last = last_numbers[sessions.names(i)];
      last = std::max(last, sessions.last_numbers(i));
    }
    has_more = page.has_next_record();
    place = page.next_record();
  }
  v1::SessionList all;
  for (const auto& [name, last] : last_numbers) {
    all.add_names(name);
    all.add_last_numbers(last);
  }
  return all;
}

std::map<std::string, absl::Status> AskLeaders(Node& node, const std::set<std::string>& shards,
                                               MonotonicTime deadline) {
  const MonotonicTime began = node.clock()->Now();
  Questions brief;
  for (const std::string& shard : shards) brief[shard].set_brief(true);
  const ShardReports reports =
      Describe(node, brief, std::min(deadline, began + kAnswerPatience), kAnswerAttempt, began + kReconnectPatience);
  std::map<std::string, absl::Status> answers;
  for (const auto& [name, report] : reports) {
    absl::Status& answer = answers[name] = report.status();
    // A shard that is too busy for this call, but has reported since it began, has a leader.
    const auto heard = node.registry().Find(name);
    if (absl::IsDeadlineExceeded(answer) && heard && heard->heard > began) answer = absl::OkStatus();
  }
  return answers;
}

void ExchangeTimes(Node& node, const std::vector<std::string>& collections, MonotonicTime deadline) {
  std::set<std::string> shards;
  node.Read([&](const State& state) {
    for (const std::string& name : collections) {
      const State::CollectionEntry* const entry = state.FindCollection(name);
      if (entry == nullptr || state.feature_level() < kChangeStreamsLevel) continue;
      for (const auto& [min, chunk] : entry->chunks) shards.insert(chunk.shard());
    }
  });
  const MonotonicTime now = node.clock()->Now();
  node.command_times().clock().Next();  // calls carry the last time that the clock has given
  AskLeaders(node, shards, std::min<MonotonicTime>(now + HybridClock::kMaxAhead, (now + deadline) / 2));
}

absl::Status CheckShardExists(const Node& node, const std::string& name) {
  return node.Read([&](const State& state) {
    if (state.FindShard(name) != nullptr) return absl::OkStatus();
    std::vector<std::string> known;
    for (const auto& [shard, record] : state.shards()) known.push_back(shard);
    return rpc::WithReason(NotFound("no shard ", name, state.IsRemoved(name) ? ": it was removed" : "",
                                    ". Shards: ", absl::StrJoin(known, ", ")),
                           v1::ErrorDetail::NO_SUCH_SHARD);
  });
}

absl::Status CheckAnswers(Node& node, const std::string& source, const std::string& target, MonotonicTime deadline) {
  for (const auto& [shard, status] : AskLeaders(node, {source, target}, deadline)) {
    if (absl::IsCancelled(status)) return Unavailable(MessageOf(status));  // this node is shutting down
    if (status.ok()) continue;
    return FailedPrecondition("shard ", shard, " does not answer, so the chunk is not moved. Start its replicas",
                              shard == target ? ", or choose another target" : "", " (", MessageOf(status), ")");
  }
  return absl::OkStatus();
}

std::vector<ReplicaAnswer> AskReplicas(rpc::ChannelPool* pool, const v1::Shard& shard, std::chrono::milliseconds limit,
                                       const v1::DescribeRequest& request) {
  struct Question {
    grpc::ClientContext context;
    v1::DescribeRequest request;
    v1::DescribeResponse answer;
    std::unique_ptr<v1::ShardAdmin::Stub> stub;
  };
  std::vector<std::pair<std::shared_ptr<Question>, Waiting<bool>>> questions;
  const MonotonicTime until = Clock::System()->Now() + 2 * limit;
  for (const v1::ShardReplica& replica : shard.replicas()) {
    auto question = std::make_shared<Question>();
    question->request = request;
    question->stub = v1::ShardAdmin::NewStub(pool->Get(replica.endpoint(), shard.name()));
    question->context.set_deadline(std::chrono::system_clock::now() + limit);
    Waiting<bool> waiting;
    question->stub->async()->Describe(&question->context, &question->request, &question->answer,
                                      [question, waiting](const grpc::Status& status) { waiting.Set(status.ok()); });
    questions.emplace_back(std::move(question), waiting);
  }
  std::vector<ReplicaAnswer> answers;
  for (size_t i = 0; i < questions.size(); ++i) {
    answers.push_back({shard.replicas(static_cast<int>(i)), std::nullopt});
    if (questions[i].second.Wait(until).value_or(false)) answers.back().report = questions[i].first->answer;
  }
  return answers;
}

void ReconnectReplicas(rpc::ChannelPool* pool, const v1::Shard& shard) {
  for (const v1::ShardReplica& replica : shard.replicas())
    rpc::Reconnected(pool->Get(replica.endpoint(), shard.name()));
}

absl::Status NotCutOff(const ShardReports& reports) {
  for (const auto& [name, report] : reports) {
    if (absl::IsCancelled(report.status())) return Unavailable(MessageOf(report.status()));
  }
  return absl::OkStatus();
}

std::vector<const v1::OwnedChunk*> PartsOf(const v1::DescribeResponse& report, uint32_t copy,
                                           const v1::KeyRange& range) {
  const KeyRange whole = migration::FromProto(range);
  std::vector<const v1::OwnedChunk*> parts;
  for (const auto& chunk : report.ownership().chunks()) {
    if (chunk.copy_id() == copy && whole.Contains(migration::FromProto(chunk.range()))) parts.push_back(&chunk);
  }
  std::sort(parts.begin(), parts.end(),
            [](const auto* a, const auto* b) { return a->range().min() < b->range().min(); });
  if (parts.empty() || parts.front()->range().min() != whole.min) return {};
  for (size_t i = 1; i < parts.size(); ++i) {
    if (migration::FromProto(parts[i - 1]->range()).max != parts[i]->range().min()) return {};
  }
  if (migration::FromProto(parts.back()->range()).max != whole.max) return {};
  return parts;
}

void AddDigest(const v1::Digest& digest, v1::Digest* sum) {
  const uint64_t low = sum->low() + digest.low();
  sum->set_high(sum->high() + digest.high() + (low < digest.low() ? 1 : 0));
  sum->set_low(low);
  sum->set_count(sum->count() + digest.count());
  sum->set_bytes(sum->bytes() + digest.bytes());
}

v1::ChunkDigest SumOf(const std::vector<const v1::OwnedChunk*>& parts) {
  v1::ChunkDigest sum;
  for (const v1::OwnedChunk* part : parts) {
    AddDigest(part->digest().documents(), sum.mutable_documents());
    AddDigest(part->digest().retries(), sum.mutable_retries());
  }
  return sum;
}

}  // namespace terrane::metadata
