#include "raft/replication/checkpoint_fetcher.h"

#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"

namespace terrane::replication {
namespace {
constexpr std::chrono::minutes kComplainAgain{1};
constexpr std::chrono::seconds kMeasureRate{1};
}  // namespace

void CheckpointFetcher::Run(std::function<void()> work) {
  if (thread_.joinable()) thread_.join();  // it has called `done`, so this does not block
  cancelled_ = false;
  thread_ = std::thread(std::move(work));
}

void CheckpointFetcher::Start(Position at_least, std::vector<ReplicaId> peers,
                              std::function<void(absl::StatusOr<Checkpoint>)> done) {
  Run([this, at_least, peers = std::move(peers), done = std::move(done)] {
    done(fetch_.Run(at_least, peers, &cancelled_));
  });
}

void CheckpointFetcher::Discard(std::function<void()> done) {
  Run([this, done = std::move(done)] {
    if (absl::Status status = fetch_.Discard(); !status.ok()) {
      LogWarn("replication", "cannot remove a checkpoint that was fetched", {{"status", status}});
    }
    done();
  });
}

void CheckpointFetcher::Stop() {
  Cancel();
  if (thread_.joinable()) thread_.join();
}

void CheckpointFetcher::Watch(MonotonicTime now) {
  const CheckpointSink::Progress progress = fetch_.progress();
  if (progress.from != ReplicaId() && logged_ != std::pair(progress.from, progress.point)) {
    logged_ = {progress.from, progress.point};
    LogInfo("replication", "fetches a whole copy",
            {{"group", identity_.group},
             {"replica", identity_.replica},
             {"from", progress.from},
             {"position", progress.point.position},
             {"bytes", progress.bytes},
             {"present", progress.present}});
  }
  if (now - measured_at_ < kMeasureRate) return;
  const uint64_t bytes = progress.received - std::exchange(measured_bytes_, progress.received);
  const std::chrono::duration<double> time = now - std::exchange(measured_at_, now);
  if (bytes == 0 || time > 10 * kMeasureRate) return;
  outcome_ = absl::OkStatus();
  const double rate = static_cast<double>(bytes) / time.count();
  bytes_per_second_ = bytes_per_second_ == 0 ? rate : 0.8 * bytes_per_second_ + 0.2 * rate;
}

void CheckpointFetcher::Describe(v1::WholeCopy* copy) const {
  const CheckpointSink::Progress progress = fetch_.progress();
  copy->set_from(progress.from.value());
  copy->set_bytes(static_cast<int64_t>(progress.bytes));
  copy->set_received_bytes(static_cast<int64_t>(progress.present));
  copy->set_waiting(std::string(MessageOf(outcome_)));
  if (outcome_.ok() && bytes_per_second_ > 0 && progress.bytes > progress.present) {
    copy->set_left_ms(
        static_cast<int64_t>(1000 * static_cast<double>(progress.bytes - progress.present) / bytes_per_second_));
  }
}

void CheckpointFetcher::NoteOutcome(const absl::Status& status) {
  outcome_ = status;
  measured_bytes_ = fetch_.progress().received;
  const MonotonicTime now = clock_->Now();
  if (status.ok()) return complaint_.reset();
  if (complaint_ && complaint_->code == status.code() && now - complaint_->at < kComplainAgain) return;
  complaint_ = {status.code(), now};
  LogWarn("replication", "cannot fetch a checkpoint; trying again",
          {{"group", identity_.group}, {"replica", identity_.replica}, {"status", status}});
}

}  // namespace terrane::replication
