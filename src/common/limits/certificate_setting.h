// The cluster setting that decides for whom a certificate without a kind counts (docs/operations/security.md).
// Only a new cluster sets it by itself, so upgraded clusters keep their logins and their nodes.
#pragma once

#include <cstddef>

namespace terrane {

inline constexpr char kCertificatesSetting[] = "security.certificates";
// As the user of its common name, and as a peer of every process. Also if the setting is not set.
inline constexpr char kAnyCertificates[] = "any";
// Only as the user whose name is its subject, and only as a peer of processes that expect it (net/rpc/peer_bindings.h).
inline constexpr char kBoundCertificates[] = "bound";

// In bytes. Below kVersion02Level, no user has a longer name.
inline constexpr size_t kLongestCommonName = 64;

}  // namespace terrane
