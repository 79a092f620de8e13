// Lets only the fitting kinds of processes call the internal services. Their certificates say what they are.
//
// A certificate that names no kind (frames::Holder::kUnnamed) may call everything if the bindings admit it. So may a caller
// without a certificate, if that of this process names no kind and the bindings admit any.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "net/frames/gate.h"
#include "net/rpc/peer_bindings.h"

namespace terrane::rpc {

// The answer to a caller of another cluster. The caller takes it for a failed connection, and tries other addresses.
absl::Status OtherCluster();
bool IsOtherCluster(const absl::Status& status);

// Whether only processes of the cluster call it. `method` is as in frames::Arrival.
bool IsInternalMethod(std::string_view method);

class PeerGate final : public frames::Gate {
 public:
  // `own`: what the certificate of this process is for. The others are those of ServerOptions.
  PeerGate(frames::Holder own, frames::Gate* next, bool serves_applications,
           std::function<std::string_view()> cluster = nullptr, std::function<std::string()> shard = nullptr,
           PeerBindings* bindings = &PeerBindings::OfProcess())
      : own_(own),
        next_(next),
        serves_applications_(serves_applications),
        cluster_(std::move(cluster)),
        shard_(std::move(shard)),
        bindings_(*bindings) {}

  // While a cluster switches TLS on. Call it before the first request.
  void AdmitPeersWithoutCertificate() { admits_without_certificate_ = true; }

  bool Ready(const frames::Arrival& arrival) const override;
  void AwaitReady(const frames::Call& call, const frames::Done& done) override { next_->AwaitReady(call, done); }
  absl::Status Enter(const frames::Arrival& arrival, frames::Call* call) override;
  const std::string* RefusalWhenOverloaded() override {
    return next_ == nullptr ? nullptr : next_->RefusalWhenOverloaded();
  }

 private:
  // Sets `internal` and `may_be_peer`.
  frames::Arrival Judged(frames::Arrival arrival) const;
  // `callers` has a bit for each Holder.
  bool IsOneOf(const frames::Origin& origin, unsigned callers) const;

  const frames::Holder own_;
  frames::Gate* const next_;
  const bool serves_applications_;
  const std::function<std::string_view()> cluster_;
  const std::function<std::string()> shard_;
  PeerBindings& bindings_;
  bool admits_without_certificate_ = false;
};

}  // namespace terrane::rpc
