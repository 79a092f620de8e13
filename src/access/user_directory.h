// The users of the cluster, as a proxy knows them, and the user behind each request.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "access/grants.h"
#include "common/clock.h"
#include "frames/origin.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::access {

struct Account {
  // kPermissionDenied says what is missing. `what` names the command.
  absl::Status Check(const Need& need, std::string_view what) const { return CheckRight(user, grants, need, what); }

  v1::User user;  // without a name: the cluster has no users
  Grants grants;
  // The user's requests at this proxy. Shared with earlier and later versions of the account. Null: they are not limited.
  std::shared_ptr<std::atomic<int64_t>> running;
};
using SharedAccount = std::shared_ptr<const Account>;

// The account of a process of the cluster, which may do everything.
SharedAccount AccountOfPeer(const frames::Origin& origin);

// A token is a SCRAM proof for the user's name and an end time. So every proxy can check it, and the stored keys are not
// enough to make one.
inline constexpr std::chrono::hours kTokenLifetime{12};
std::string MakeToken(std::string_view user, std::string_view client_key, std::chrono::milliseconds until);

// Thread-safe.
class UserDirectory {
 public:
  // `needs_certificate`: while there are no users, only clients with a certificate are let in.
  explicit UserDirectory(bool needs_certificate = false, const Clock* clock = Clock::System())
      : needs_certificate_(needs_certificate), clock_(*clock) {}

  // Takes what the event says about users, unless a later event was applied.
  void Apply(const v1::WatchEvent& event);
  // Whether the metadata service has said if there are users. Until then no client can be identified.
  bool known() const { return known_.load(std::memory_order_acquire); }
  bool HasUsers() const { return has_users_.load(std::memory_order_acquire); }
  bool needs_certificate() const { return needs_certificate_; }
  // See common/certificate_setting.h.
  bool binds_certificates() const { return binds_certificates_; }

  // Null: there is no such user.
  SharedAccount Find(std::string_view name) const;
  // Never null.
  std::shared_ptr<const CustomRoles> custom_roles() const;
  // Keys for a name without a password. They fit no password, and their salt is the same at all proxies. So a login does
  // not show which users exist.
  v1::PasswordKeys DecoyKeys(std::string_view name) const;

  // By the origin's proof or token, or else by its certificate. Notes the proof of a valid token in the origin.
  // kUnauthenticated says what is wrong. REQUIRES: known()
  absl::StatusOr<SharedAccount> Identify(frames::Origin* origin) const;

 private:
  using Accounts = std::map<std::string, SharedAccount, std::less<>>;
  absl::StatusOr<frames::Origin::Proof> CheckToken(std::string_view token) const;
  absl::StatusOr<SharedAccount> ByCertificate(const frames::Origin& origin) const;

  const bool needs_certificate_;
  const Clock& clock_;
  mutable std::mutex mutex_;
  Accounts accounts_;
  Accounts by_subject_;  // those whose name is a subject, by its normal form
  std::shared_ptr<const CustomRoles> custom_roles_ = std::make_shared<const CustomRoles>();
  uint64_t revision_ = 0;  // of the event that accounts_ comes from
  uint64_t revision_of_setting_ = 0;
  std::atomic<bool> binds_certificates_{false};
  std::atomic<bool> known_{false};
  std::atomic<bool> has_users_{false};  // set before known_
};

}  // namespace terrane::access
