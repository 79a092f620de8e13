// The server's side of a login with SCRAM-SHA-256. The client carries the state between the two steps, so logins that are
// never finished cost no memory.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "access/user_directory.h"
#include "rpc/scram.h"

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
  // kFailedPrecondition: the cluster has no users.
  absl::StatusOr<Challenge> Start(std::string_view client_first) const;

  struct Success {
    std::string message;
    std::string token;
    frames::Origin::Proof proof;  // for a connection; it has no end time
  };
  // kUnauthenticated: the name or password is wrong, or the conversation is not one of the last minute. Sets `user` to
  // the name that the client has given, if that is known.
  absl::StatusOr<Success> Finish(std::string_view conversation, std::string_view client_final, std::string* user) const;

 private:
  const UserDirectory& users_;
  const Clock& clock_;
  const std::string seal_key_ = rpc::SecretRandomBytes(rpc::kScramKeyBytes);
};

}  // namespace terrane::access
