#include "net/rpc/renewing_tls.h"

#include <utility>

#include "common/base/status.h"

namespace terrane::rpc {

RenewingTls::RenewingTls(TlsFiles files, TlsPem pem)
    : files_(std::move(files)), pem_(std::make_shared<const TlsPem>(std::move(pem))), looked_(Clock::System()->Now()) {}

absl::StatusOr<std::shared_ptr<RenewingTls>> RenewingTls::Open(const TlsFiles& files) {
  TERRANE_ASSIGN_OR_RETURN(TlsPem pem, ReadTls(files));
  return std::shared_ptr<RenewingTls>(new RenewingTls(files, std::move(pem)));
}

std::shared_ptr<const TlsPem> RenewingTls::Current() {
  const MonotonicTime now = Clock::System()->Now();
  MutexLock lock(mutex_);
  if (now < looked_ + std::chrono::seconds(1)) return pem_;
  looked_ = now;
  absl::StatusOr<TlsPem> read = ReadTls(files_);
  problem_ = read.status();
  if (read.ok() && (read->certificate != pem_->certificate || read->key != pem_->key || read->ca != pem_->ca))
    pem_ = std::make_shared<const TlsPem>(*std::move(read));
  return pem_;
}

absl::Status RenewingTls::problem() {
  MutexLock lock(mutex_);
  return problem_;
}

}  // namespace terrane::rpc
