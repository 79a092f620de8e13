#include "shard/server/shard_host.h"

#include <algorithm>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/scheduler.h"
#include "shard/transaction/transaction_path.h"

namespace terrane::shard {

ShardHost::ShardHost(Options options)
    : options_(std::move(options)),
      own_hybrid_(options_.clock),
      hybrid_(options_.hybrid != nullptr ? options_.hybrid : &own_hybrid_) {}

absl::StatusOr<std::unique_ptr<ShardHost>> ShardHost::Open(Options options) {
  std::unique_ptr<ShardHost> host(new ShardHost(std::move(options)));
  Core& core = host->core_;
  core.store = host->options_.given_store;
  if (core.store == nullptr) {
    TERRANE_ASSIGN_OR_RETURN(host->store_, storage::Store::Open(host->options_.store));
    core.store = host->store_.get();
  }
  Applier::Options applier;
  applier.shard = host->options_.shard;
  applier.on_leader_start = [host = host.get(), is_first = true](Term) mutable {
    if (host->options_.before_leading) host->options_.before_leading();
    // For what this replica has promised before its restart. Only now has its clock been compared with the others.
    if (std::exchange(is_first, false))
      host->hybrid_->ObserveOwn(HybridSpan(host->hybrid_->Present() + TransactionPath::kPromisedAhead));
    host->hybrid_->RunOnFromLog();
    host->transactions_->write_locks().BeginTerm(host->applier_->history().IsOn(host->applier_->written_until()));
  };
  applier.on_serving = host->options_.on_serving;
  applier.on_leader_stop = host->options_.on_leader_stop;
  applier.provide_files = host->options_.provide_files;
  applier.feature_level = host->options_.feature_level;
  applier.history = host->options_.history;
  applier.may_add_in_background = host->options_.given_store == nullptr;
  TERRANE_ASSIGN_OR_RETURN(host->applier_, Applier::Open(std::move(applier), core.store, host->hybrid_));
  host->proposer_ = std::make_unique<Proposer>(host->hybrid_, host->applier_.get(), host->options_.leader_endpoint);
  core.executor = host->options_.given_executor;
  if (core.executor == nullptr) {
    host->executor_ = std::make_unique<Scheduler>("shard");
    core.executor = host->executor_.get();
  }
  host->latches_ = std::make_unique<Latches>(core.executor, [host = host.get()] { host->HurryLog(); });
  core.shard = host->options_.shard;
  core.clock = host->options_.clock;
  core.applier = host->applier_.get();
  core.proposer = host->proposer_.get();
  core.latches = host->latches_.get();
  core.early_writes = &host->early_writes_;
  core.sessions = &host->sessions_;
  core.attempts = &host->attempts_;
  core.writes_on_loops = &host->writes_on_loops_;
  core.counts = &host->counts_;
  core.retry_lifetime = host->options_.retry_lifetime;
  // The history tells snapshots from transactions by their length.
  core.snapshot_lifetime = std::clamp<std::chrono::milliseconds>(
      host->options_.snapshot_lifetime, kTransactionLifetime + std::chrono::milliseconds(1), kLongestSnapshotLifetime);
  host->reads_ = std::make_unique<ReadPath>(&core);
  host->writes_ = std::make_unique<WritePath>(&core);
  Timer* timer = host->options_.given_timer;
  if (timer == nullptr) {
    host->timer_ = std::make_unique<Timer>();
    timer = host->timer_.get();
  }
  core.timer = timer;
  core.brake = &host->brake_;
  host->transactions_ = std::make_unique<TransactionPath>(&core, host->reads_.get(), host->writes_.get(), timer);
  core.transactions = host->transactions_.get();
  return host;
}

absl::Status ShardHost::OpenLog(replication::ReplicatedLog::Options options) {
  options.hybrid = hybrid_;
  TERRANE_ASSIGN_OR_RETURN(
      log_, replication::ReplicatedLog::Open(std::move(options), applier_.get(),
                                             [this](replication::ReplicatedLog* log) { proposer_->SetLog(log); }));
  used_log_ = log_.get();
  return absl::OkStatus();
}

void ShardHost::HurryLog() {
  if (replication::ReplicatedLog* log = proposer_->log(); log != nullptr) log->Hurry();
}

void ShardHost::UseLog(replication::ReplicatedLog* log) {
  used_log_ = log;
  proposer_->SetLog(log);
}

void ShardHost::Stop() {
  core_.store->Interrupt();
  transactions_->write_locks().Stop();
  (timer_ != nullptr ? *timer_ : *options_.given_timer).Stop();
  // First the queued requests run until they end or propose an entry. Then the log answers the proposals.
  core_.executor->Stop();
  if (used_log_ != nullptr) used_log_->Stop();
  (void)writes_on_loops_.AwaitNone(std::chrono::minutes(1));                // a loop that has stopped runs none
  if (applier_->AddsInBackground()) applier_->MakeDurable().IgnoreError();  // waits for the segments
}

ShardHost::~ShardHost() {
  if (core_.executor != nullptr) Stop();
}

}  // namespace terrane::shard
