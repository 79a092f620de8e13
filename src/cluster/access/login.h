// The server's side of a login with SCRAM. The client carries the state between the two steps, so logins that are
// never finished cost no memory.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cluster/access/user_directory.h"
#include "net/rpc/scram.h"

namespace terrane::access {

// Thread-safe.
class Logins {
 public:
  explicit Logins(const UserDirectory* users, const Clock* clock = Clock::System()) : users_(*users), clock_(*clock) {}

  struct Challenge {
    std::string message;
    std::string conversation;  // sealed by this object, for Finish
  };
  // Answers in the same way whether the user exists or not. kInvalidArgument: the message is not SCRAM.
  // kFailedPrecondition: the cluster has no users. `database` is a driver's authSource; empty: the name decides.
  absl::StatusOr<Challenge> Start(std::string_view client_first, std::string_view database = "",
                                  const Scram& scram = kScramSha256) const;

  struct Success {
    std::string message;
    std::string token;            // only for SCRAM-SHA-256
    frames::Origin::Proof proof;  // for a connection; it has no end time
    std::string_view mechanism;
  };
  // kUnauthenticated: the name or password is wrong, or the conversation is not one of the last minute. Sets `user` to
  // the full name or else the given one, if that is known.
  absl::StatusOr<Success> Finish(std::string_view conversation, std::string_view client_final, std::string* user) const;

 private:
  const UserDirectory& users_;
  const Clock& clock_;
  const std::string seal_key_ = rpc::SecretRandomBytes(rpc::kScramKeyBytes);
};

}  // namespace terrane::access
