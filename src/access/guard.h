// The gate of a proxy. Each request of a client passes it: by gRPC, in a frame, from a MongoDB driver or from the console.
// It finds the user, checks the roles, the blocked shapes and the limits, and writes the audit log.
#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "access/audit_log.h"
#include "access/login.h"
#include "access/operations.h"
#include "access/query_blocks.h"
#include "access/roles.h"
#include "access/user_directory.h"
#include "frames/gate.h"

namespace terrane::access {

// Thread-safe. Must outlive the calls.
class Guard final : public frames::Gate {
 public:
  struct Options {
    RequestLimits limits;
    std::filesystem::path audit_log;  // empty: none
    bool needs_certificate = false;   // see UserDirectory
    // This process also serves a shard at the same address. A caller that the shard would take for a proxy can reach all
    // data there, so it may also use the admin API as a node.
    bool shares_address = false;
    // Asks the metadata service for its routes, which come with the users, and calls back by the deadline.
    std::function<void(const frames::Call&, frames::Done)> refresh;
  };
  explicit Guard(Options options);

  bool Ready(const frames::Arrival& arrival) const override;
  void AwaitReady(const frames::Call& call, const frames::Done& done) override;
  absl::Status Enter(const frames::Arrival& arrival, frames::Call* call) override;
  const std::string* RefusalWhenOverloaded() override;

  // For commands of other protocols. Fills in the account of the operation. REQUIRES: users().known()
  absl::Status Enter(Operation operation, const Need& need, frames::Origin* origin, frames::Call* call);
  // A further check for a call that has entered.
  absl::Status Require(const frames::Call& call, const frames::Origin& origin, const Need& need, std::string_view what);
  // Logins::Finish, with a line in the audit log if it fails.
  absl::StatusOr<Logins::Success> FinishLogin(std::string_view conversation, std::string_view message,
                                              std::string_view client);
  // Records a refusal that has to do with a login or a role, counts it, and returns it.
  absl::Status Refuse(const Actor& actor, std::string_view what, absl::Status why);

  UserDirectory& users() { return users_; }
  QueryBlocks& blocks() { return blocks_; }
  const Logins& logins() const { return logins_; }
  Operations& operations() { return operations_; }
  AuditLog& audit() { return audit_; }
  int64_t overloaded() const { return overloaded_.load(std::memory_order_relaxed); }

 private:
  bool IsPeer(const frames::Arrival& arrival) const;
  absl::StatusOr<SharedAccount> AccountFor(const frames::Arrival& arrival) const;
  bool LoopLagsBehind() const;
  absl::Status Begin(Operation operation, frames::Call* call);
  void WriteMetrics(metrics::Page* page) const;

  const Options options_;
  QueryBlocks blocks_;
  UserDirectory users_;
  const Logins logins_{&users_};
  Operations operations_;
  AuditLog audit_;
  const absl::Status lagging_;
  const std::string encoded_lagging_;
  const std::string encoded_queue_;
  const std::string encoded_full_;
  std::atomic<int64_t> unauthenticated_{0};
  std::atomic<int64_t> denied_{0};
  std::atomic<int64_t> overloaded_{0};
  const metrics::Source metrics_{[this](metrics::Page* page) { WriteMetrics(page); }};
};

}  // namespace terrane::access
