// Tells the operator about the certificate of this process: in the log when it is renewed, when new files cannot be used,
// and daily during its last 30 days; and in a metric.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "common/runtime/metrics.h"
#include "common/runtime/timer.h"
#include "net/rpc/renewing_tls.h"

namespace terrane::server {

class CertificateWatch {
 public:
  // Does nothing if there is no certificate, or the files cannot be used now.
  explicit CertificateWatch(const rpc::TlsFiles& files);
  ~CertificateWatch() {
    stopping_ = true;
    timer_.Stop();
  }

 private:
  void Look();

  std::shared_ptr<rpc::RenewingTls> files_;
  // Only Look uses the next three.
  std::shared_ptr<const rpc::TlsPem> pem_;
  bool refused_ = false;
  MonotonicTime next_warning_{0};
  std::atomic<int64_t> expires_seconds_{0};
  std::atomic<bool> stopping_{false};  // a stopped timer runs its functions at once
  std::optional<metrics::Source> metrics_;
  Timer timer_;
};

}  // namespace terrane::server
