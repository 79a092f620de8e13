// A private certificate authority for one cluster. Keys are ECDSA P-256. All texts are PEM. Thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "net/frames/origin.h"

namespace terrane::access {

struct KeyedCertificate {
  std::string certificate;
  std::string key;
};

absl::StatusOr<KeyedCertificate> MakeAuthority(std::chrono::hours valid);
// Whether one of these authorities is not named like those of MakeAuthority, whose certificates all have a kind.
bool HasForeignAuthority(const std::string& authorities);

// `hosts` are the names and addresses at which clients reach a server; a client has none. A client's certificate cannot be
// used by a server. kInvalidArgument: a name is not valid, or the authority is damaged or has expired.
absl::StatusOr<KeyedCertificate> Issue(const KeyedCertificate& authority, const frames::Certificate& subject,
                                       const std::vector<std::string>& hosts, std::chrono::hours valid);
// The same certificate with new dates. Its key stays, so a process can never read a pair that does not fit.
// kFailedPrecondition: another authority has signed it.
absl::StatusOr<std::string> Renew(const KeyedCertificate& authority, const std::string& certificate,
                                  std::chrono::hours valid);

}  // namespace terrane::access
