#include "shard/server/slow_requests.h"

#include <memory>

#include "common/runtime/logging.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

class SlowRequests::Timed final : public frames::Visit {
 public:
  Timed(SlowRequests* owner, const google::protobuf::Message* request) : owner_(*owner), request_(*request) {}

  absl::Status End(absl::Status status) override {
    const MonotonicTime now = Clock::System()->Now();
    if (now - began_ < owner_.slow_) return status;
    const std::optional<int64_t> left_out = owner_.lines_.Take(now);
    const google::protobuf::FieldDescriptor* const field = request_.GetDescriptor()->FindFieldByName("route");
    if (!left_out || field == nullptr) return status;
    const auto& route = static_cast<const terrane::v1::Route&>(request_.GetReflection()->GetMessage(request_, field));
    LogInfo("slow", "a request of a proxy was slow",
            {{"request", frames::RequestIdText(route.request())},
             {"ms", (now - began_) / std::chrono::milliseconds(1)},
             {"operation", request_.GetDescriptor()->name()},
             {"collection_id", route.collection_id()},
             {"result", absl::StatusCodeToString(status.code())},
             {"left_out_before", *left_out}});
    return status;
  }

 private:
  SlowRequests& owner_;
  const google::protobuf::Message& request_;
  const MonotonicTime began_ = Clock::System()->Now();
};

absl::Status SlowRequests::Enter(const frames::Arrival& arrival, frames::Call* call) {
  if (slow_.count() > 0 && arrival.method.starts_with(frames::kFrameOfProxy))
    call->Begin(std::make_unique<Timed>(this, static_cast<const google::protobuf::Message*>(arrival.request)));
  return absl::OkStatus();
}

}  // namespace terrane::shard
