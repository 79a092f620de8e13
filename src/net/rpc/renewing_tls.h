// Follows the TLS files of a process, so that certificates can be renewed without a restart.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "net/rpc/credentials.h"

namespace terrane::rpc {

// Thread-safe.
class RenewingTls {
 public:
  // Returns the errors of ReadTls.
  static absl::StatusOr<std::shared_ptr<RenewingTls>> Open(const TlsFiles& files);

  // The last contents that ReadTls has accepted; the same pointer until they change. Reads the files at most once a
  // second. Files that are damaged or only half replaced have no effect.
  std::shared_ptr<const TlsPem> Current();
  // Why the files were refused at the last look. OK: they are in use.
  absl::Status problem();

 private:
  RenewingTls(TlsFiles files, TlsPem pem);

  const TlsFiles files_;
  Mutex mutex_;
  std::shared_ptr<const TlsPem> pem_ ABSL_GUARDED_BY(mutex_);
  absl::Status problem_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime looked_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace terrane::rpc
