#include "shard/jobs/reshard_sender.h"

#include <algorithm>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/random.h"
#include "common/base/rate_limiter.h"
#include "common/base/status.h"
#include "migration/transfer/pacer.h"
#include "net/rpc/leader_client.h"
#include "net/rpc/reshard_entries.h"
#include "shard/jobs/reshard_steps.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// Shorter than the metadata service waits, so that the error names the receiver.
constexpr std::chrono::seconds kTimeForReceiver(4);
constexpr std::chrono::milliseconds kBetweenLooksAtCaller(20);
// For how long the governor may hold a round beyond its end. It keeps the rest of the debt for the next one.
constexpr std::chrono::seconds kLongestRoundOverrun(2);

// A shard of the new chunks, for one run. One page at a time is on its way there.
class RekeyedReceiver {
 public:
  RekeyedReceiver(rpc::ChannelPool* pool, const v1::RekeyedSending::Receiver& receiver)
      : shard_(receiver.shard()),
        client_(pool, {receiver.endpoints().begin(), receiver.endpoints().end()}, "its replica", shard_) {}
  ~RekeyedReceiver() { client_.Cancel(); }
  RekeyedReceiver(const RekeyedReceiver&) = delete;
  RekeyedReceiver& operator=(const RekeyedReceiver&) = delete;

  // Returns when the page before is stored.
  absl::Status Send(const CallState& call, v1::StoreRekeyedRequest request) {
    TERRANE_RETURN_IF_ERROR(AwaitStored(call));
    for (v1::ReshardEntry& entry : *request.mutable_entries()) entry.mutable_sender()->set_sequence(++sequence_);
    stored_ = std::async(std::launch::async, [this, request = std::move(request)] { return Store(request); });
    return absl::OkStatus();
  }

  absl::Status AwaitStored(const CallState& call) {
    if (!stored_.valid()) return absl::OkStatus();
    while (stored_.wait_for(kBetweenLooksAtCaller) != std::future_status::ready)
      TERRANE_RETURN_IF_ERROR(call.Check(*Clock::System()));
    return stored_.get();
  }

 private:
  absl::Status Store(const v1::StoreRekeyedRequest& request) {
    const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      v1::StoreRekeyedResponse response;
      return v1::ShardMove::NewStub(channel)->StoreRekeyed(context, request, &response);
    };
    absl::Status status = client_.Call(Clock::System()->Now() + kTimeForReceiver, attempt, kTimeForReceiver);
    if (status.ok() || absl::IsInvalidArgument(status)) return status;
    // With the original code and details, the caller would take the receiver's leader for that of this shard.
    return Aborted("cannot send to shard ", shard_, ": ", MessageOf(status));
  }

  const std::string shard_;
  rpc::LeaderClient client_;
  uint64_t sequence_ = 0;
  std::future<absl::Status> stored_;  // the last member, because its destructor waits for the call
};

class RekeyedSender {
 public:
  RekeyedSender(const Core* core, rpc::ChannelPool* pool, const CallState* call, const v1::ReshardStep* step)
      : core_(*core), call_(*call), order_(step->send()), empty_(step->entry()) {
    empty_.mutable_sender()->set_shard(core_.shard);
    empty_.mutable_sender()->set_run(NewUniqueBytes());
    for (const auto& receiver : order_.receivers()) receivers_.try_emplace(receiver.shard(), pool, receiver);
  }

  absl::StatusOr<v1::RekeyedSent> Run() {
    v1::ReadRekeyedRequest read = order_.reads(0);
    do {
      TERRANE_RETURN_IF_ERROR(call_.Check(*Clock::System()));
      TERRANE_RETURN_IF_ERROR(SendPage(read));
      read.set_resume(sent_.last_page().resume());
      read.set_after(sent_.last_page().reached());
      if (!sent_.last_page().done()) continue;
      sent_.set_reads_done(sent_.reads_done() + 1);
      if (sent_.reads_done() == order_.reads_size()) break;
      read = order_.reads(sent_.reads_done());
    } while (Clock::System()->Now() < end_);
    for (auto& [shard, receiver] : receivers_) TERRANE_RETURN_IF_ERROR(receiver.AwaitStored(call_));
    return sent_;
  }

 private:
  absl::Status SendPage(const v1::ReadRekeyedRequest& read) {
    v1::RekeyedPage page;
    TERRANE_RETURN_IF_ERROR(ReadRekeyed(core_, read, &page));
    const auto bytes = static_cast<int64_t>(page.ByteSizeLong());
    sent_.set_bytes(sent_.bytes() + bytes);
    sent_.set_changes(sent_.changes() + page.changes_size());
    for (const v1::Change& change : page.changes())
      sent_.set_document_bytes(sent_.document_bytes() + std::ssize(change.document()));
    auto entries = rpc::FillEntries(order_.new_chunks(), empty_, std::move(*page.mutable_changes()));
    page.clear_changes();
    *sent_.mutable_last_page() = std::move(page);
    for (auto& [shard, list] : entries) {
      const auto receiver = receivers_.find(shard);
      if (receiver == receivers_.end()) return FailedPrecondition("no endpoint of shard ", shard, " is known");
      v1::StoreRekeyedRequest request;
      if (order_.has_pace()) *request.mutable_pace() = order_.pace();
      for (v1::ReshardEntry& entry : list) *request.add_entries() = std::move(entry);
      TERRANE_RETURN_IF_ERROR(receiver->second.Send(call_, std::move(request)));
    }
    if (order_.has_pace()) Pace(bytes);
    return absl::OkStatus();
  }

  void Pace(int64_t bytes) {
    const auto stopped = [this] {
      return !call_.Check(*Clock::System()).ok() || Clock::System()->Now() >= end_ + kLongestRoundOverrun;
    };
    if (core_.pacer != nullptr) core_.pacer->Pace(bytes, Pacer::Side::kSource, order_.pace(), stopped);
    const RateLimiter::Turn turn = limiter_.Take(bytes, order_.pace().most_mb_per_s() * 1e6, Clock::System()->Now());
    // The metadata service waits for what remains at the end of the round.
    SleepUntil(std::min(end_, turn.end), stopped);
  }

  const Core& core_;
  const CallState& call_;
  const v1::RekeyedSending& order_;
  const MonotonicTime end_ = Clock::System()->Now() + std::chrono::milliseconds(order_.for_ms());
  v1::ReshardEntry empty_;
  std::map<std::string, RekeyedReceiver> receivers_;
  RateLimiter limiter_{kMoveBurst};
  v1::RekeyedSent sent_;
};

}  // namespace

absl::StatusOr<v1::RekeyedSent> SendRekeyed(const Core& core, rpc::ChannelPool* pool, const CallState& call,
                                            const v1::ReshardStep& step) {
  if (step.send().reads().empty() || step.send().new_chunks().empty())
    return FailedPrecondition("the step names nothing to read, or no new chunk");
  return RekeyedSender(&core, pool, &call, &step).Run();
}

}  // namespace terrane::shard
