#include "net/rpc/grpc_tls.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>

#include <map>
#include <tuple>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/rpc/renewing_tls.h"

namespace terrane::rpc {
namespace {

grpc_ssl_client_certificate_request_type RequestTo(const TlsFiles& tls) {
  if (tls.ca.empty()) return GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE;
  switch (tls.clients) {
    case ClientCertificates::kRequired:
      return GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY;
    case ClientCertificates::kOptional:
      return GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY;
    case ClientCertificates::kIgnored:
      return GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE;
  }
  return GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY;
}

// gRPC's C++ API has no credentials that check new files before they use them, but its C API has.
class RenewingCredentials final : public grpc::ServerCredentials {
 public:
  RenewingCredentials(std::shared_ptr<RenewingTls> files, grpc_ssl_client_certificate_request_type request)
      : files_(std::move(files)), request_(request) {}
  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {}

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    grpc_server_credentials* const credentials = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(request_, Fetch, this));
    const int port = grpc_server_add_http2_port(server, address.c_str(), credentials);
    grpc_server_credentials_release(credentials);
    return port;
  }

  // gRPC calls it before each handshake.
  static grpc_ssl_certificate_config_reload_status Fetch(void* self, grpc_ssl_server_certificate_config** config) {
    RenewingCredentials& credentials = *static_cast<RenewingCredentials*>(self);
    MutexLock lock(credentials.mutex_);
    const std::shared_ptr<const TlsPem> pem = credentials.files_->Current();
    if (std::exchange(credentials.given_, pem) == pem) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair = {pem->key.c_str(), pem->certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(pem->ca.empty() ? nullptr : pem->ca.c_str(), &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const std::shared_ptr<RenewingTls> files_;
  const grpc_ssl_client_certificate_request_type request_;
  Mutex mutex_;
  std::shared_ptr<const TlsPem> given_ ABSL_GUARDED_BY(mutex_);
};

// Each watcher has a thread, so all channels with the same files share one. They live until the process ends.
std::shared_ptr<grpc::experimental::CertificateProviderInterface> WatcherOf(const TlsFiles& tls) {
  using Watcher = grpc::experimental::FileWatcherCertificateProvider;
  struct Watchers {
    Mutex mutex;
    std::map<std::tuple<std::string, std::string, std::string>, std::shared_ptr<Watcher>> by_files
        ABSL_GUARDED_BY(mutex);
  };
  static auto& watchers = *new Watchers();
  MutexLock lock(watchers.mutex);
  std::shared_ptr<Watcher>& watcher = watchers.by_files[{tls.certificate, tls.key, tls.ca}];
  if (watcher == nullptr) {
    grpc_init();  // the watcher needs gRPC for as long as it lives
    watcher = std::make_shared<Watcher>(tls.key, tls.certificate, tls.ca, /*refresh_interval_sec=*/1);
  }
  return watcher;
}

}  // namespace

absl::StatusOr<std::shared_ptr<grpc::ServerCredentials>> CredentialsOfServer(const TlsFiles& tls) {
  if (tls.empty()) return grpc::InsecureServerCredentials();
  TERRANE_ASSIGN_OR_RETURN(std::shared_ptr<RenewingTls> files, RenewingTls::Open(tls));
  return std::make_shared<RenewingCredentials>(std::move(files), RequestTo(tls));
}

absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> CredentialsOfChannel(const TlsFiles& tls) {
  if (!tls.encrypts_calls()) return grpc::InsecureChannelCredentials();
  TERRANE_RETURN_IF_ERROR(ReadTls(tls).status());
  grpc::experimental::TlsChannelCredentialsOptions options;
  options.set_certificate_provider(WatcherOf(tls));
  if (!tls.ca.empty()) options.watch_root_certs();
  if (!tls.certificate.empty()) options.watch_identity_key_cert_pairs();
  return grpc::experimental::TlsCredentials(options);
}

}  // namespace terrane::rpc
