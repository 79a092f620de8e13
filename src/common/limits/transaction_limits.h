// The limits of one transaction. Proxies, shards and clients must agree on them.
#pragma once

#include <chrono>
#include <cstddef>

namespace terrane {

inline constexpr std::chrono::seconds kTransactionLifetime{60};
// How long a snapshot without a transaction can be read, unless a shard has another `keep-snapshots`.
inline constexpr std::chrono::minutes kUsualSnapshotLifetime{5};
inline constexpr std::chrono::minutes kLongestSnapshotLifetime{60};

// Of the changed documents.
inline constexpr size_t kTransactionBytes = size_t{256} << 20;
inline constexpr size_t kTransactionDocuments = 200'000;
// A commit up to this size, with its keys, is one log entry on each shard. The largest document fits. It is the limit of a
// batch, and that of all transactions below feature level 20.
inline constexpr size_t kWholeCommitBytes = size_t{20} << 20;
inline constexpr size_t kWholeCommitDocuments = 10'000;

// How a proxy sends changes to shards. Other values are for tests.
struct TransactionSizes {
  struct Size {
    size_t documents = 0;
    size_t bytes = 0;
  };
  Size whole{kWholeCommitDocuments, kWholeCommitBytes};
  Size piece{4000, size_t{4} << 20};  // of a larger commit, or of what a shard is to keep
  Size sent_again{16, 64 << 10};      // up to this size, each search brings all changes of its transaction
};

// A proxy renews the locks of an open transaction so often. They end when it has been silent for a lease.
inline constexpr std::chrono::milliseconds kLockRenewal{200};
inline constexpr std::chrono::milliseconds kLockLease{3000};
// A prepared transaction usually holds its locks for some milliseconds. One that is older than this may have lost its proxy.
inline constexpr std::chrono::milliseconds kOldLock{100};

}  // namespace terrane
