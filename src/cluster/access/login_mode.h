// When a proxy asks its clients for a login.
#pragma once

namespace terrane::access {

enum class LoginMode {
  kFromFirstUser,
  kOptional,  // logins work, but every client may do everything
  kRequired,  // until the cluster has a user, a client on loopback may create one
};

// The cluster setting that allows SCRAM-SHA-1: on or off.
inline constexpr char kSha1Setting[] = "security.scram_sha_1";

}  // namespace terrane::access
