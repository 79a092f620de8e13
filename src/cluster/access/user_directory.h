// The users of the cluster, as a proxy knows them, and the user behind each request.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/access/grants.h"
#include "cluster/access/login_mode.h"
#include "cluster/access/passwords.h"
#include "cluster/access/restrictions.h"
#include "cluster/access/user_names.h"
#include "cluster/access/user_rights.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "net/frames/origin.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::access {

struct Account {
  // kPermissionDenied says what is missing. `what` names the command.
  absl::Status Check(const Need& need, std::string_view what) const { return CheckRight(user, grants, need, what); }
  // kUnauthenticated: the user may not log in from, or at, this address. Both are as in frames::Origin.
  absl::Status CheckAddresses(std::string_view client, std::string_view server) const;

  v1::User user;  // without a name: the client has not logged in
  Grants grants;
  // The user's requests at this proxy. Shared with earlier and later versions of the account. Null: they are not limited.
  std::shared_ptr<std::atomic<int64_t>> running;
  std::shared_ptr<const UserRights> rights = nullptr;  // as frames::Call::user_roles
  Restrictions restrictions = {};                      // its own, and those of its roles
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
  explicit UserDirectory(bool needs_certificate = false, const Clock* clock = Clock::System(),
                         LoginMode mode = LoginMode::kFromFirstUser)
      : needs_certificate_(needs_certificate), clock_(*clock), mode_(mode) {}

  // Takes what the event says about users, unless a later event was applied.
  void Apply(const v1::WatchEvent& event);
  // Whether the metadata service has said if there are users. Until then no client can be identified.
  bool known() const { return known_.load(std::memory_order_acquire); }
  bool HasUsers() const { return has_users_.load(std::memory_order_acquire); }
  // Whether it has users, and only they get in.
  bool IsClosed() const { return HasUsers() && mode_ != LoginMode::kOptional; }
  LoginMode login_mode() const { return mode_; }
  // Otherwise a login fails with the advice to leave it out.
  bool TakesLogins() const { return HasUsers() || mode_ != LoginMode::kFromFirstUser; }
  bool AllowsSha1() const { return allows_sha1_; }
  // Of the cluster; 0: below 14.
  uint32_t feature_level() const { return feature_level_; }
  bool needs_certificate() const { return needs_certificate_; }
  // See common/limits/certificate_setting.h.
  bool binds_certificates() const { return binds_certificates_; }

  // These three return null if there is no such user. This one takes a full name.
  SharedAccount Find(std::string_view name) const;
  // The user of this database, or else that of the cluster.
  SharedAccount FindIn(std::string_view name, std::string_view database) const;
  // The user with this full name, or else that of admin, or else the only one with this name in any database.
  SharedAccount Resolve(std::string_view name) const;
  // Ordered by their full names.
  std::vector<SharedAccount> All() const;
  // Takes a full name, also of a user that is gone.
  MongoName MongoNameOf(std::string_view name) const;
  // Never null.
  std::shared_ptr<const CustomRoles> custom_roles() const;
  // Keys for a name without a password. They fit no password, and their salt is the same at all proxies. So a login is
  // answered alike whether the user exists or not.
  v1::PasswordKeys DecoyKeys(std::string_view name, const Scram& scram) const;

  // By the origin's proof or token, or else by its certificate. Notes the proof of a valid token in the origin.
  // kUnauthenticated says what is wrong. REQUIRES: known()
  absl::StatusOr<SharedAccount> Identify(frames::Origin* origin) const;
  // A random token with all rights, for the calls of this process to its own proxy. No other proxy takes it.
  const std::string& own_token() const { return own_token_; }

 private:
  using Accounts = std::map<std::string, SharedAccount, std::less<>>;
  static std::string NewOwnToken();
  absl::StatusOr<frames::Origin::Proof> CheckToken(std::string_view token) const;
  void IndexAccounts() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<SharedAccount> WithoutLogin(const frames::Origin& origin) const;
  absl::StatusOr<SharedAccount> FromAnyAddress(frames::Origin* origin) const;
  absl::StatusOr<SharedAccount> ByPassword(frames::Origin* origin) const;
  absl::StatusOr<SharedAccount> ByCertificate(const frames::Origin& origin) const;

  const bool needs_certificate_;
  const Clock& clock_;
  const LoginMode mode_;
  const std::string own_token_ = NewOwnToken();
  mutable Mutex mutex_;
  Accounts accounts_ ABSL_GUARDED_BY(mutex_);
  Accounts by_short_name_ ABSL_GUARDED_BY(mutex_);  // null: several users have it
  Accounts by_subject_ ABSL_GUARDED_BY(mutex_);     // those whose name is a subject, by its normal form
  std::shared_ptr<const CustomRoles> custom_roles_ ABSL_GUARDED_BY(mutex_) = std::make_shared<const CustomRoles>();
  uint64_t revision_ ABSL_GUARDED_BY(mutex_) = 0;  // of the event that accounts_ comes from
  uint64_t revision_of_setting_ ABSL_GUARDED_BY(mutex_) = 0;
  std::atomic<bool> binds_certificates_{false};
  std::atomic<bool> allows_sha1_{false};
  std::atomic<uint32_t> feature_level_{0};
  std::atomic<bool> has_had_users_{false};
  std::atomic<bool> known_{false};
  std::atomic<bool> has_users_{false};  // set before known_
};

}  // namespace terrane::access
