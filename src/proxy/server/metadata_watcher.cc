#include "proxy/server/metadata_watcher.h"

#include <atomic>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "common/base/random.h"
#include "common/base/status.h"
#include "common/limits/certificate_setting.h"
#include "common/runtime/cluster_clock.h"
#include "common/runtime/logging.h"
#include "document/libraries.h"
#include "net/rpc/peer_bindings.h"
#include "net/rpc/peer_gate.h"
#include "net/rpc/retry_policy.h"
#include "proxy/server/own_cluster.h"
#include "proxy/server/questions.h"
#include "proxy/transaction/transaction_gate.h"
#include "terrane/v1/metadata.stubs.h"

namespace terrane::proxy {
namespace {

constexpr std::chrono::seconds kRefreshTimeout{2};
constexpr rpc::RetryPolicy kReconnect{.first = std::chrono::milliseconds(20),
                                      .greatest = std::chrono::milliseconds(200)};
constexpr std::chrono::milliseconds kBetweenPings{500};
constexpr MonotonicTime kForEver = std::chrono::hours(24 * 365 * 100);

// If this fails, a rename takes longer. An older metadata service does not know it.
absl::Status Confirm(v1::Metadata::Stub& stub, const v1::ConfirmRoutesRequest& request) {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(500));
  v1::ConfirmRoutesResponse response;
  return rpc::FromGrpc(stub.ConfirmRoutes(&context, request, &response));
}

}  // namespace

void MetadataWatcher::Start(std::string endpoint, uint32_t feature_level, Questions* questions, TransactionGate* gate,
                            std::function<void()> on_away) {
  gate_ = gate;
  on_away_ = std::move(on_away);
  questions_ = questions;
  endpoint_ = std::move(endpoint);
  feature_level_ = feature_level;
  watch_thread_ = std::thread([this] { WatchLoop(); });
  refresh_thread_ = std::thread([this] { RefreshLoop(); });
}

MetadataWatcher::~MetadataWatcher() {
  Stop();
}

void MetadataWatcher::Stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
    if (watch_context_ != nullptr) watch_context_->TryCancel();
  }
  wake_.notify_all();
  client_->Cancel();
  if (watch_thread_.joinable()) watch_thread_.join();
  if (refresh_thread_.joinable()) refresh_thread_.join();
}

void MetadataWatcher::Refresh(MonotonicTime deadline, std::function<void(absl::Status)> then) {
  struct Waiter {
    std::atomic<bool> answered{false};
    std::function<void(absl::Status)> then;  // only the thread that sets `answered` may use it
  };
  auto waiter = std::make_shared<Waiter>();
  waiter->then = std::move(then);
  auto answer = [waiter](absl::Status status) {
    if (!waiter->answered.exchange(true)) std::exchange(waiter->then, nullptr)(std::move(status));
  };
  const Timer::Id id = timer_->After(deadline - Clock::System()->Now(), [this, answer] {
    const absl::Status refusal = cluster_->LastRefusal();
    answer(absl::DeadlineExceededError(refusal.ok() ? "no answer in time" : refusal.message()));
  });
  Enqueue([this, id, answer](absl::Status status) {
    timer_->Cancel(id);
    answer(std::move(status));
  });
}

void MetadataWatcher::Enqueue(std::function<void(absl::Status)> then) {
  {
    std::lock_guard lock(mutex_);
    if (!stopping_) {
      waiting_.push_back(std::move(then));
      wake_.notify_all();
      return;
    }
  }
  then(absl::CancelledError("the proxy is shutting down"));
}

void MetadataWatcher::RefreshIfIdle() {
  std::lock_guard lock(mutex_);
  if (stopping_ || refreshing_ || !waiting_.empty()) return;
  waiting_.push_back([](const absl::Status&) {});
  wake_.notify_all();
}

void MetadataWatcher::NoteOldRead(CollectionId collection) {
  const std::lock_guard lock(mutex_);
  old_reads_[collection] = Clock::System()->Now();
}

bool MetadataWatcher::SpareTransactions(const v1::WatchEvent& event) {
  // The metadata service waits a second for the confirmation.
  constexpr std::chrono::milliseconds kTimeForOpenTransactions(500);
  constexpr std::chrono::milliseconds kTimeBesideThePause(2000);
  const v1::Resharding* begun = nullptr;
  for (const v1::Collection& collection : event.collections()) {
    const v1::Resharding& record = collection.resharding();
    if (record.stage() == v1::Resharding::SWITCHING) {
      const std::pair attempt(record.id(), record.attempt());
      if (std::exchange(switching_, attempt) != attempt) begun = &record;
    } else if (record.id() != 0 && record.id() == switching_.first) {
      switching_ = {};
      begun = nullptr;
      gate_->Open();
    }
  }
  // No operator has asked for the balancer's resharding, so it also waits for the snapshots that it would end.
  if (begun != nullptr && begun->by_balancer() && gate_->HasSnapshots()) return false;
  return begun == nullptr ||
         gate_->Close(kTimeForOpenTransactions, std::chrono::milliseconds(begun->max_pause_ms()) + kTimeBesideThePause);
}

void MetadataWatcher::WatchLoop() {
  rpc::Backoff backoff(kReconnect);
  bool reported = false;
  std::set<std::string> of_other_clusters;  // the endpoints that the log has named
  for (;;) {
    const std::string endpoint = client_->tracker().Current();
    const Revision before = table_->Get()->revision();
    const absl::Status status = WatchOnce(endpoint);
    {
      std::lock_guard lock(mutex_);
      if (stopping_) return;
    }
    const bool hint = client_->tracker().Failed(endpoint, status);
    if (table_->Get()->revision() > before) {
      backoff = rpc::Backoff(kReconnect);
      reported = false;
    }
    if (!rpc::IsOtherCluster(status)) {
      cluster_->Explain(status).IgnoreError();
      of_other_clusters.erase(endpoint);
    } else if (of_other_clusters.insert(endpoint).second) {
      LogError("proxy", "does not use the metadata service of another cluster",
               {{"endpoint", endpoint}, {"status", cluster_->Explain(status)}});
    }
    if (!reported && backoff.attempts() >= 5) {
      LogWarn("proxy", "cannot get routes from the metadata service; using the known ones",
              {{"endpoint", endpoint}, {"status", status}, {"revision", before}});
      reported = true;
    }
    const auto pause = backoff.Next(Clock::System()->Now(), kForEver);
    if (!hint && !Pause(*pause)) return;
  }
}

absl::Status MetadataWatcher::WatchOnce(const std::string& endpoint) {
  if (endpoint.empty()) return Unavailable("no endpoint");
  const std::shared_ptr<grpc::Channel> channel = client_->pool()->Get(endpoint);
  if (!rpc::AwaitConnection(channel.get(), Clock::System()->Now() + rpc::kConnectPatience)) return rpc::NoConnection();
  grpc::ClientContext context;
  {
    std::lock_guard lock(mutex_);
    if (stopping_) return absl::CancelledError();
    watch_context_ = &context;
    watched_ = endpoint;
  }
  v1::WatchRequest request;
  request.set_from_revision(table_->Get()->revision().value());
  request.set_watcher(NewUniqueBytes());
  request.set_endpoint(endpoint_);
  request.set_feature_level(feature_level_);
  request.set_icu(document::IcuVersionOf(document::Libraries::kOwn));
  request.set_in_parts(true);
  request.set_cluster(std::string(cluster_->Get()));
  request.set_answerer(questions_->name());
  const auto stub = v1::Metadata::NewStub(channel);
  const auto reader = stub->Watch(&context, request);
  v1::WatchEvent event;
  v1::WatchEvent earlier_parts;
  absl::Status met;
  while (reader->Read(&event)) {
    if (met.ok()) met = cluster_->Meet(event.cluster());
    if (met.ok() && !event.more() && (event.snapshot() || !event.shards().empty()))
      met = cluster_->CheckSnapshot(!event.shards().empty());
    if (!met.ok()) {
      context.TryCancel();
      continue;
    }
    if (event.has_question()) {
      questions_->Take(event.question());
      continue;
    }
    if (event.more() || !earlier_parts.chunks().empty()) {
      for (v1::Chunk& chunk : *event.mutable_chunks()) *earlier_parts.add_chunks() = std::move(chunk);
      if (event.more()) continue;
      event.mutable_chunks()->Swap(earlier_parts.mutable_chunks());
    }
    if (event.metadata_size() > 0) on_nodes_({event.metadata().begin(), event.metadata().end()});
    if (event.certificates() == kBoundCertificates) rpc::PeerBindings::OfProcess().Bind();
    ClusterClock::OfProcess().AwaitFirstAnswer();  // with routes, the proxy begins to serve
    blocks_->Apply(event);
    users_->Apply(event);
    // So writes under a new shard key get later times than the switch, as backups expect.
    for (const auto& [name, time] : event.name_changes().last_change()) std::ignore = hybrid_->ObserveForeign(time);
    table_->Apply(event);
    if (event.collections_size() > 0 || !event.compatibility().empty() || !event.certificates().empty() ||
        event.has_users() || event.has_query_blocks() || event.has_request_settings()) {
      v1::ConfirmRoutesRequest confirmation;
      confirmation.set_watcher(request.watcher());
      confirmation.set_revision(event.revision());
      confirmation.set_has_transactions(!SpareTransactions(event));
      Confirm(*stub, confirmation).IgnoreError();
    }
    if (!earlier_parts.chunks().empty()) {
      // Clear() would keep the memory.
      v1::WatchEvent().Swap(&earlier_parts);
      v1::WatchEvent().Swap(&event);
    }
    std::lock_guard lock(mutex_);
    wake_.notify_all();
  }
  const absl::Status status = rpc::FromGrpc(reader->Finish());
  std::lock_guard lock(mutex_);
  watch_context_ = nullptr;
  watched_.clear();
  TERRANE_RETURN_IF_ERROR(met);
  return status.ok() ? Unavailable("the stream of routes ended") : status;
}

void MetadataWatcher::RefreshLoop() {
  std::unique_lock lock(mutex_);
  for (;;) {
    if (!wake_.wait_for(lock, kBetweenPings, [this] { return stopping_ || !waiting_.empty(); })) {
      lock.unlock();
      const bool is_silent = is_away_ || StreamIsSilent();
      lock.lock();
      if (!is_silent) continue;
    }
    auto waiting = std::exchange(waiting_, {});
    refreshing_ = !stopping_;
    const bool stopping = stopping_;
    lock.unlock();
    const absl::Status status = stopping ? absl::CancelledError("the proxy is shutting down") : RefreshOnce();
    for (const auto& then : waiting) then(status);
    waiting.clear();
    // Frequent refreshes leave no pause for the ping, which also reports the reads of old documents.
    if (status.ok() && Clock::System()->Now() - last_ping_ > 2 * kBetweenPings) std::ignore = StreamIsSilent();
    lock.lock();
    refreshing_ = false;
    if (stopping_ && waiting_.empty()) return;
  }
}

bool MetadataWatcher::StreamIsSilent() {
  last_ping_ = Clock::System()->Now();
  std::unique_lock lock(mutex_);
  const std::string endpoint = watched_;
  std::erase_if(old_reads_, [map = table_->Get()](const auto& read) { return map->FindFrozen(read.first) == nullptr; });
  v1::ConfirmRoutesRequest ping;
  for (const auto& [collection, time] : old_reads_) {
    (*ping.mutable_old_reads())[collection.value()] =
        std::chrono::duration_cast<std::chrono::milliseconds>(Clock::System()->Now() - time).count();
  }
  lock.unlock();
  if (endpoint.empty()) return true;
  const absl::Status answer = Confirm(*v1::Metadata::NewStub(client_->pool()->Get(endpoint)), ping);
  if (!rpc::NobodyAnswered(answer)) return false;
  client_->tracker().Failed(endpoint, answer);
  return true;
}

absl::Status MetadataWatcher::RefreshOnce() {
  v1::GetRoutesRequest request;
  request.set_watches(true);
  request.set_known_revision(table_->Get()->revision().value());
  request.set_cluster(std::string(cluster_->Get()));
  request.set_feature_level(feature_level_);
  v1::WatchEvent event;
  const auto ask = [&](const auto& channel, grpc::ClientContext* context) {
    event.Clear();
    return v1::Metadata::NewStub(channel)->GetRoutes(context, request, &event);
  };
  const MonotonicTime deadline = Clock::System()->Now() + kRefreshTimeout;
  absl::Status status = client_->Call(deadline, ask);
  // This process has stood still, so the silence says nothing about the service.
  if (!status.ok() && Clock::System()->Now() > deadline + std::chrono::milliseconds(50))
    status = client_->Call(Clock::System()->Now() + kRefreshTimeout, ask);
  is_away_ = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  if (is_away_) on_away_();
  TERRANE_RETURN_IF_ERROR(cluster_->Explain(status.ok() ? cluster_->Meet(event.cluster()) : status));
  if (!event.on_stream()) {
    TERRANE_RETURN_IF_ERROR(cluster_->CheckSnapshot(!event.shards().empty()));
    ClusterClock::OfProcess().AwaitFirstAnswer();
    if (event.certificates() == kBoundCertificates) rpc::PeerBindings::OfProcess().Bind();
    blocks_->Apply(event);
    users_->Apply(event);
    table_->Apply(event);
  }
  // The answer came from the leader, so a stream from another node is outdated. End it.
  const std::string leader = client_->tracker().Current();
  std::unique_lock lock(mutex_);
  if (watch_context_ != nullptr && watched_ != leader) {
    watch_context_->TryCancel();
    client_->GiveUpOn(watched_);
  }
  const auto has_arrived = [&] { return table_->Get()->revision().value() >= event.revision(); };
  wake_.wait_for(lock, kRefreshTimeout, [&] { return stopping_ || has_arrived(); });
  return has_arrived() ? absl::OkStatus() : Unavailable("the proxy is still reading the routes");
}

bool MetadataWatcher::Pause(std::chrono::nanoseconds pause) {
  std::unique_lock lock(mutex_);
  // New refreshes notify `wake_` too, but the condition ignores them.
  wake_.wait_for(lock, pause, [this] { return stopping_; });
  return !stopping_;
}

}  // namespace terrane::proxy
