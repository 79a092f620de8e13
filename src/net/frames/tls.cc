#include "net/frames/tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "common/base/status.h"

namespace terrane::frames {
namespace {

using TextPtr = std::unique_ptr<BIO, decltype(&BIO_free)>;
using CertificatePtr = std::unique_ptr<X509, decltype(&X509_free)>;

TextPtr Open(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

CertificatePtr NextCertificate(BIO* text) {
  return {PEM_read_bio_X509(text, nullptr, nullptr, nullptr), X509_free};
}

bool UseCertificate(SSL_CTX* context, const TlsText& text) {
  const TextPtr chain = Open(text.certificate);
  const CertificatePtr own = NextCertificate(chain.get());
  if (own == nullptr || SSL_CTX_use_certificate(context, own.get()) != 1) return false;
  while (CertificatePtr next = NextCertificate(chain.get())) {
    if (SSL_CTX_add1_chain_cert(context, next.get()) != 1) return false;
  }
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(Open(text.key).get(), nullptr, nullptr, nullptr), EVP_PKEY_free);
  return key != nullptr && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
}

bool TrustCa(SSL_CTX* context, const std::string& text) {
  const TextPtr all = Open(text);
  bool found = false;
  while (CertificatePtr next = NextCertificate(all.get())) {
    found = X509_STORE_add_cert(SSL_CTX_get_cert_store(context), next.get()) == 1 || found;
  }
  return found;
}

}  // namespace

absl::StatusOr<Tls::ContextPtr> Tls::Load(const SSL_METHOD* method, const TlsText& text) {
  ContextPtr context(SSL_CTX_new(method), SSL_CTX_free);
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  // The buffer of a write may have moved when the write is repeated.
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  const bool good =
      (text.certificate.empty() || UseCertificate(context.get(), text)) &&
      (text.ca.empty() ? SSL_CTX_set_default_verify_paths(context.get()) == 1 : TrustCa(context.get(), text.ca));
  ERR_clear_error();  // the end of a PEM text is an error too
  if (!good) return InvalidArgument("the TLS certificates cannot be used");
  return context;
}

absl::StatusOr<std::shared_ptr<const Tls>> Tls::ForServer(const TlsText& text, Peers peers) {
  TERRANE_ASSIGN_OR_RETURN(ContextPtr context, Load(TLS_server_method(), text));
  int mode = SSL_VERIFY_NONE;
  if (peers != Peers::kAreNotAsked) mode = SSL_VERIFY_PEER;
  if (peers == Peers::kMustHaveCertificate) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_CTX_set_verify(context.get(), mode, nullptr);
  // A resumed session would not show its certificate again, which may have expired since.
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context.get(), SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context.get(), 0);
  return std::shared_ptr<const Tls>(new Tls(std::move(context)));
}

absl::StatusOr<std::shared_ptr<const Tls>> Tls::ForClient(const TlsText& text) {
  TERRANE_ASSIGN_OR_RETURN(ContextPtr context, Load(TLS_client_method(), text));
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  return std::shared_ptr<const Tls>(new Tls(std::move(context)));
}

std::shared_ptr<const Tls> Tls::Following(std::function<std::shared_ptr<const Tls>()> current) {
  return std::shared_ptr<const Tls>(new Tls(ContextPtr(nullptr, SSL_CTX_free), std::move(current)));
}

SslPtr Tls::Accept() const {
  if (current_) return current_()->Accept();
  SslPtr session(SSL_new(context_.get()), SSL_free);
  SSL_set_accept_state(session.get());
  return session;
}

SslPtr Tls::Connect(const std::string& host) const {
  if (current_) return current_()->Connect(host);
  SslPtr session(SSL_new(context_.get()), SSL_free);
  SSL_set_connect_state(session.get());
  X509_VERIFY_PARAM* const expected = SSL_get0_param(session.get());
  if (X509_VERIFY_PARAM_set1_ip_asc(expected, host.c_str()) != 1) {
    SSL_set_tlsext_host_name(session.get(), host.c_str());
    SSL_set1_host(session.get(), host.c_str());
  }
  ERR_clear_error();
  return session;
}

}  // namespace terrane::frames
