// The gate of a proxy. Each request of a client passes it: by gRPC, in a frame, from a MongoDB driver or from the console.
// It finds the user, checks the roles, the blocked shapes and the limits, and writes the audit log.
#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "cluster/access/audit_choice.h"
#include "cluster/access/audit_log.h"
#include "cluster/access/login.h"
#include "cluster/access/operations.h"
#include "cluster/access/query_blocks.h"
#include "cluster/access/roles.h"
#include "cluster/access/user_directory.h"
#include "net/frames/gate.h"

namespace terrane::access {

// Thread-safe. Must outlive the calls.
class Guard final : public frames::Gate {
 public:
  struct Options {
    RequestLimits limits;
    std::filesystem::path audit_log;  // empty: none
    AuditChoice audited = {};
    // The collections of its database that a view reads; none for other names. May be null.
    std::function<std::vector<std::string>(const std::string&)> reads_of_view = nullptr;
    LoginMode login_mode = LoginMode::kFromFirstUser;
    bool needs_certificate = false;  // see UserDirectory
    // This process also serves a shard at the same address. A caller that the shard would take for a proxy can reach all
    // data there, so it may also use the admin API as a node.
    bool shares_address = false;
    std::function<bool()> writes_are_locked = [] { return false; };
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
  bool audits_access() const { return !options_.audited.places.empty(); }
  // Records a need that was granted, if it is for chosen documents. `noted` has the earlier places of the same request.
  void NoteAccess(const Actor& actor, std::string_view what, const Need& need, std::set<std::string>* noted);
  void NoteLogin(const Actor& actor, std::string_view mechanism);
  // Logins::Finish, with the check of the addresses and the line in the audit log.
  absl::StatusOr<Logins::Success> FinishLogin(std::string_view conversation, std::string_view message,
                                              std::string_view client, std::string_view server = "");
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
  void NoteAccessOf(const Actor& actor, const google::protobuf::Message& statement);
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
