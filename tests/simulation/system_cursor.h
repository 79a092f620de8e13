// A driver's cursor at a simulated proxy. It asks for each batch, as the MongoDB port does.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proxy/read/find_stream.h"
#include "simulation/system_world.h"

namespace terrane::simulation {

class SimulatedCursor final : public proxy::FindStream {
 public:
  struct Batch {
    std::vector<std::string> documents;
    bool is_last = false;
  };
  using Reply = std::function<void(absl::StatusOr<Batch>)>;

  // `timeout` is for each batch. No reply comes from a dead proxy.
  SimulatedCursor(Process* proxy, v1::FindRequest request, proxy::Demand demand, std::chrono::milliseconds timeout,
                  Reply reply)
      : proxy_(*proxy),
        request_(std::move(request)),
        demand_(demand),
        call_(std::nullopt, timeout, proxy),
        reply_(std::move(reply)) {}
  const v1::FindRequest* request() const { return &request_; }
  const frames::Call& call() const { return call_; }

  void GetMore(Reply reply) {
    reply_ = std::move(reply);
    if (end_) return Answer();
    if (wanted_) std::exchange(wanted_, nullptr)(demand_);
  }
  void Close() {
    is_closed_ = true;
    reply_ = nullptr;
    if (wanted_) std::exchange(wanted_, nullptr)(absl::CancelledError("the client has gone"));
  }

  void Finish(absl::Status status) {
    end_ = std::move(status);
    Answer();
  }

  // proxy::FindStream
  void Write(proxy::FoundPage page) override {
    for (const std::string_view document : page.documents) documents_.emplace_back(document);
  }
  std::optional<proxy::Demand> FirstDemand() override { return demand_; }
  Task<absl::StatusOr<proxy::Demand>> NextDemand() override {
    Answer();
    if (is_closed_) co_return absl::CancelledError("the client has gone");
    if (reply_) co_return demand_;
    co_return co_await Callback<absl::StatusOr<proxy::Demand>>([&](auto then) { wanted_ = then; });
  }

 private:
  void Answer() {
    const Reply reply = std::exchange(reply_, nullptr);
    if (!reply || !proxy_.alive()) return;
    end_ && !end_->ok() ? reply(*end_) : reply(Batch{std::exchange(documents_, {}), end_.has_value()});
  }

  Process& proxy_;
  const v1::FindRequest request_;
  const proxy::Demand demand_;
  const frames::Call call_;
  Reply reply_;  // null: the client waits for nothing
  std::function<void(absl::StatusOr<proxy::Demand>)> wanted_;
  std::vector<std::string> documents_;
  std::optional<absl::Status> end_;
  bool is_closed_ = false;
};

}  // namespace terrane::simulation
