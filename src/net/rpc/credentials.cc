#include "net/rpc/credentials.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <time.h>

#include <vector>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "common/base/time_text.h"
#include "common/runtime/process.h"
#include "net/rpc/openssl.h"
#include "net/rpc/renewing_tls.h"

namespace terrane::rpc {
namespace {

std::chrono::milliseconds WallTimeOf(const ASN1_TIME* time) {
  tm parts = {};
  ASN1_TIME_to_tm(time, &parts);
  return std::chrono::seconds(timegm(&parts));
}

// Makes the TLS of frames again whenever the files have changed.
absl::StatusOr<std::shared_ptr<const frames::Tls>> FollowFiles(
    const TlsFiles& files,
    const std::function<absl::StatusOr<std::shared_ptr<const frames::Tls>>(const frames::TlsText&)>& make) {
  struct State {
    std::shared_ptr<RenewingTls> files;
    std::mutex mutex;
    std::shared_ptr<const TlsPem> pem;
    std::shared_ptr<const frames::Tls> tls;  // made from `pem`, or from an earlier one if that has failed
  };
  const auto state = std::make_shared<State>();
  TERRANE_ASSIGN_OR_RETURN(state->files, RenewingTls::Open(files));
  state->pem = state->files->Current();
  TERRANE_ASSIGN_OR_RETURN(state->tls, make({state->pem->certificate, state->pem->key, state->pem->ca}));
  return frames::Tls::Following([state, make] {
    std::lock_guard lock(state->mutex);
    const std::shared_ptr<const TlsPem> pem = state->files->Current();
    if (std::exchange(state->pem, pem) != pem)
      state->tls = make({pem->certificate, pem->key, pem->ca}).value_or(state->tls);
    return state->tls;
  });
}

absl::StatusOr<std::string> ReadPem(std::string_view what, const std::string& path) {
  if (path.empty()) return std::string();
  absl::StatusOr<std::string> text = ReadWholeFile(path);
  if (!text.ok()) return InvalidArgument("cannot read the ", what, " ", MessageOf(text.status()));
  return text;
}

std::vector<X509Ptr> CertificatesIn(std::string_view pem) {
  std::vector<X509Ptr> certificates;
  const BioPtr reader = Reader(pem);
  while (X509* certificate = PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr)) {
    certificates.emplace_back(certificate);
  }
  ERR_clear_error();
  return certificates;
}

absl::Status CheckPair(const TlsFiles& files, const TlsPem& pem) {
  const std::vector<X509Ptr> chain = CertificatesIn(pem.certificate);
  if (chain.empty()) return InvalidArgument(files.certificate, " contains no certificate in PEM form");
  if (const std::string why = NotValidNow(chain.front().get()); !why.empty()) {
    return InvalidArgument("the certificate ", files.certificate, " ", why);
  }
  bool asked = false;
  const auto refuse_password = [](char*, int, int, void* was_asked) {
    *static_cast<bool*>(was_asked) = true;
    return -1;
  };
  const KeyPtr key(PEM_read_bio_PrivateKey(Reader(pem.key).get(), nullptr, refuse_password, &asked));
  ERR_clear_error();
  if (asked) return InvalidArgument("the key ", files.key, " has a password; store it without one");
  if (key == nullptr) return InvalidArgument(files.key, " contains no private key in PEM form");
  const bool fits = X509_check_private_key(chain.front().get(), key.get()) == 1;
  ERR_clear_error();
  if (!fits) return InvalidArgument("the key ", files.key, " does not belong to the certificate ", files.certificate);
  return absl::OkStatus();
}

absl::Status CheckCa(const std::string& path, std::string_view pem) {
  const std::vector<X509Ptr> certificates = CertificatesIn(pem);
  if (certificates.empty()) return InvalidArgument(path, " contains no certificate in PEM form");
  std::string why;
  for (const X509Ptr& certificate : certificates) {
    why = NotValidNow(certificate.get());
    if (why.empty()) return absl::OkStatus();
  }
  return InvalidArgument("the certificate ", path, " ", why);
}

}  // namespace

std::string NotValidNow(const X509* certificate) {
  const ASN1_TIME* const begin = X509_get0_notBefore(certificate);
  const ASN1_TIME* const end = X509_get0_notAfter(certificate);
  const std::string now = ", and the clock of this machine says " + UtcText(Clock::Machine()->Wall());
  if (X509_cmp_current_time(end) < 0) return "expired on " + UtcText(WallTimeOf(end)) + now;
  if (X509_cmp_current_time(begin) > 0) return "is not valid before " + UtcText(WallTimeOf(begin)) + now;
  return "";
}

absl::StatusOr<TlsPem> ReadTls(const TlsFiles& files) {
  if (files.certificate.empty() != files.key.empty()) {
    return InvalidArgument("TLS needs both a certificate and its key; the ",
                           files.key.empty() ? "key of " + files.certificate : "certificate of " + files.key,
                           " is missing");
  }
  TlsPem pem;
  TERRANE_ASSIGN_OR_RETURN(pem.certificate, ReadPem("certificate", files.certificate));
  TERRANE_ASSIGN_OR_RETURN(pem.key, ReadPem("key", files.key));
  TERRANE_ASSIGN_OR_RETURN(pem.ca, ReadPem("CA certificate", files.ca));
  if (!files.certificate.empty()) TERRANE_RETURN_IF_ERROR(CheckPair(files, pem));
  if (!files.ca.empty()) TERRANE_RETURN_IF_ERROR(CheckCa(files.ca, pem.ca));
  return pem;
}

absl::StatusOr<std::shared_ptr<const frames::Tls>> TlsOfClient(const TlsFiles& files) {
  if (!files.encrypts_calls()) return nullptr;
  return FollowFiles(files, frames::Tls::ForClient);
}

absl::StatusOr<std::shared_ptr<const frames::Tls>> TlsOfServer(const TlsFiles& files) {
  if (files.empty()) return nullptr;
  using Peers = frames::Tls::Peers;
  const Peers peers = files.ca.empty() || files.clients == ClientCertificates::kIgnored ? Peers::kAreNotAsked
                      : files.clients == ClientCertificates::kOptional                  ? Peers::kMayHaveCertificate
                                                                                        : Peers::kMustHaveCertificate;
  return FollowFiles(files, [peers](const frames::TlsText& text) { return frames::Tls::ForServer(text, peers); });
}

std::optional<CertificateFacts> FactsOf(std::string_view pem) {
  const std::vector<X509Ptr> chain = CertificatesIn(pem);
  if (chain.empty()) return std::nullopt;
  return CertificateFacts{frames::SubjectOf(chain.front().get()), WallTimeOf(X509_get0_notAfter(chain.front().get()))};
}

frames::Holder HolderOf(const TlsFiles& files) {
  return FactsOf(ReadPem("certificate", files.certificate).value_or("")).value_or(CertificateFacts()).subject.holder;
}

bool IsCertificateFor(const std::string& file, const std::string& host) {
  const absl::StatusOr<std::string> pem = ReadWholeFile(file);
  const std::vector<X509Ptr> chain = pem.ok() ? CertificatesIn(*pem) : std::vector<X509Ptr>();
  if (chain.empty()) return false;
  X509* const certificate = chain.front().get();
  return X509_check_ip_asc(certificate, host.c_str(), 0) == 1 ||
         X509_check_host(certificate, host.c_str(), host.size(), 0, nullptr) == 1;
}

bool IsLoopback(std::string_view address) {
  if (address.starts_with("unix:") || address.starts_with("[::1]:")) return true;
  const std::string_view host = address.substr(0, address.rfind(':'));
  if (host == "localhost") return true;
  if (!host.starts_with("127.")) return false;
  return host.find_first_not_of("0123456789.") == std::string_view::npos;
}

absl::Status CheckListenAddress(std::string_view address, const TlsFiles& tls, bool insecure) {
  if (address.find(':') == std::string_view::npos) {
    return InvalidArgument("listen address '", address, "' has no port; write host:port, for example 127.0.0.1:0");
  }
  if (!tls.empty() && (tls.certificate.empty() || tls.key.empty())) {
    return InvalidArgument("TLS needs both a certificate and its key");
  }
  if (!tls.is_required() && !insecure && !IsLoopback(address)) {
    return InvalidArgument("listening on ", address, " would put unencrypted data on the network; ",
                           tls.empty() ? "configure TLS" : "use --tls-mode require", ", or say --insecure");
  }
  return absl::OkStatus();
}

}  // namespace terrane::rpc
