#include "server/certificate_watch.h"

#include <utility>

#include "common/base/time_text.h"
#include "common/runtime/logging.h"

namespace terrane::server {
namespace {

constexpr std::chrono::seconds kBetweenLooksAtFiles(2);
constexpr std::chrono::days kWarningTime(30);

}  // namespace

CertificateWatch::CertificateWatch(const rpc::TlsFiles& files) {
  if (!files.certificate.empty()) files_ = rpc::RenewingTls::Open(files).value_or(nullptr);
  if (files_ == nullptr) return;
  pem_ = files_->Current();
  Look();
  metrics_.emplace([this](metrics::Page* page) {
    page->Gauge("terrane_certificate_expiry_timestamp_seconds", "When the certificate of this process expires.", {},
                expires_seconds_.load());
  });
}

void CertificateWatch::Look() {
  if (stopping_) return;
  const std::shared_ptr<const rpc::TlsPem> pem = files_->Current();
  const std::chrono::milliseconds expires = rpc::FactsOf(pem->certificate).value_or(rpc::CertificateFacts()).expires;
  expires_seconds_ = expires / std::chrono::seconds(1);
  if (std::exchange(pem_, pem) != pem) LogInfo("tls", "uses the changed files", {{"expires", UtcText(expires)}});
  const absl::Status problem = files_->problem();
  if (!std::exchange(refused_, !problem.ok()) && refused_)
    LogWarn("tls", "cannot use the files; keeps what it has read before", {{"status", problem}});
  const MonotonicTime now = Clock::System()->Now();
  if (expires < Clock::System()->Wall() + kWarningTime && now >= next_warning_) {
    next_warning_ = now + std::chrono::days(1);
    LogWarn("tls", "the certificate expires soon; see terrane certificates renew", {{"expires", UtcText(expires)}});
  }
  timer_.After(kBetweenLooksAtFiles, [this] { Look(); });
}

}  // namespace terrane::server
