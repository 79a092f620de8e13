// The limits of one transaction. Proxies, shards and clients must agree on them.
#pragma once

#include <chrono>
#include <cstddef>

namespace terrane {

inline constexpr std::chrono::seconds kTransactionLifetime{60};
// Of the changed documents with their keys. The largest document fits, and the commit stays one log entry.
inline constexpr size_t kTransactionBytes = size_t{20} << 20;
inline constexpr size_t kTransactionDocuments = 10'000;
// A proxy renews the locks of an open transaction so often. They end when it has been silent for a lease.
inline constexpr std::chrono::milliseconds kLockRenewal{200};
inline constexpr std::chrono::milliseconds kLockLease{3000};
// A prepared transaction usually holds its locks for some milliseconds. One that is older than this may have lost its proxy.
inline constexpr std::chrono::milliseconds kOldLock{100};

}  // namespace terrane
