#include "net/rpc/diagnosis.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <string_view>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "net/rpc/address_map.h"
#include "net/rpc/openssl.h"

namespace terrane::rpc {
namespace {

using std::chrono::milliseconds;

// Gives up after `limit` without progress.
class Socket {
 public:
  Socket() = default;
  ~Socket() {
    if (fd_ >= 0) close(fd_);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  // 0, or errno.
  int Connect(const addrinfo& address, milliseconds limit) {
    fd_ = socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd_ < 0) return errno;
    const timeval time = {limit.count() / 1000, (limit.count() % 1000) * 1000};
    setsockopt(fd_, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time);  // also limits connect()
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
    if (connect(fd_, address.ai_addr, address.ai_addrlen) == 0) return 0;
    return errno == EINPROGRESS ? ETIMEDOUT : errno;
  }
  void Send(std::string_view bytes) const {
    // If the peer has closed the connection, Receive will notice.
    (void)send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  }
  // Empty if the connection has ended or the peer sends nothing.
  std::string Receive() {
    char bytes[16384];
    const ssize_t n = recv(fd_, bytes, sizeof bytes, 0);
    ended_ = n == 0 || (n < 0 && errno != EAGAIN);
    return {bytes, n > 0 ? static_cast<size_t>(n) : 0};
  }
  // Whether the last Receive found the connection closed.
  bool ended() const { return ended_; }

 private:
  int fd_ = -1;
  bool ended_ = false;
};

// A TLS connection. The peer's certificate is checked only after the handshake, so that the reason can be named.
class TlsLink {
 public:
  TlsLink(Socket* socket, const TlsPem& pem, const std::string& host)
      : socket_(*socket), context_(SSL_CTX_new(TLS_client_method())) {
    SSL_CTX_set_verify(context_.get(), SSL_VERIFY_NONE, nullptr);
    AddTrusted(pem.ca);
    AddOwn(pem);
    // Called when the server asks for a certificate.
    const auto asked = [](SSL*, void* link) {
      static_cast<TlsLink*>(link)->asked_for_certificate_ = true;
      return 1;
    };
    SSL_CTX_set_cert_cb(context_.get(), asked, this);
    ssl_.reset(SSL_new(context_.get()));
    X509_VERIFY_PARAM* const expected = SSL_get0_param(ssl_.get());
    if (!host.empty() && X509_VERIFY_PARAM_set1_ip_asc(expected, host.c_str()) != 1) {
      X509_VERIFY_PARAM_set1_host(expected, host.c_str(), 0);
      SSL_set_tlsext_host_name(ssl_.get(), host.c_str());
    }
    SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>("\x02h2"), 3);
    in_ = BIO_new(BIO_s_mem());
    out_ = BIO_new(BIO_s_mem());
    BIO_set_mem_eof_return(in_, -1);
    SSL_set_bio(ssl_.get(), in_, out_);  // ssl_ owns them now
  }

  bool Handshake() {
    return Run([this] { return SSL_connect(ssl_.get()); });
  }
  // Waits for the server's first byte.
  bool Read() {
    char byte = 0;
    return Run([&] { return SSL_read(ssl_.get(), &byte, 1); });
  }
  // Whether the server has answered with TLS, even if only with a refusal.
  bool heard_tls() const { return heard_tls_; }
  bool heard_anything() const { return heard_anything_; }
  bool asked_for_certificate() const { return asked_for_certificate_; }
  // The OpenSSL error that has ended the connection; 0: none.
  unsigned long error() const { return error_; }
  SSL* ssl() const { return ssl_.get(); }

 private:
  void AddTrusted(std::string_view pem) {
    if (pem.empty()) {
      SSL_CTX_set_default_verify_paths(context_.get());
      return;
    }
    const BioPtr reader = Reader(pem);
    while (const X509Ptr certificate{PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr)}) {
      X509_STORE_add_cert(SSL_CTX_get_cert_store(context_.get()), certificate.get());
    }
    ERR_clear_error();
  }
  void AddOwn(const TlsPem& pem) {
    if (pem.certificate.empty()) return;
    const BioPtr chain = Reader(pem.certificate);
    const X509Ptr own(PEM_read_bio_X509(chain.get(), nullptr, nullptr, nullptr));
    SSL_CTX_use_certificate(context_.get(), own.get());
    while (X509* above = PEM_read_bio_X509(chain.get(), nullptr, nullptr, nullptr)) {
      SSL_CTX_add_extra_chain_cert(context_.get(), above);
    }
    const KeyPtr key(PEM_read_bio_PrivateKey(Reader(pem.key).get(), nullptr, nullptr, nullptr));
    SSL_CTX_use_PrivateKey(context_.get(), key.get());
    ERR_clear_error();
  }

  // Runs an OpenSSL operation until it succeeds or fails, and passes its input and output through the socket.
  template <typename Operation>
  bool Run(Operation operation) {
    while (true) {
      ERR_clear_error();
      const int result = operation();
      char* bytes = nullptr;
      if (const long n = BIO_get_mem_data(out_, &bytes); n > 0) {
        socket_.Send({bytes, static_cast<size_t>(n)});
        (void)BIO_reset(out_);
      }
      if (result > 0) return true;
      if (SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ) {
        error_ = ERR_peek_error();
        ERR_clear_error();
        return false;
      }
      const std::string received = socket_.Receive();
      if (received.empty()) return false;
      heard_anything_ = true;
      // Each record begins with its type, from 20 to 23, and the version 3.x.
      heard_tls_ = heard_tls_ || (received.size() > 1 && received[0] >= 20 && received[0] <= 23 && received[1] == 3);
      BIO_write(in_, received.data(), static_cast<int>(received.size()));
    }
  }

  Socket& socket_;
  SslContextPtr context_;
  SslPtr ssl_;
  BIO* in_ = nullptr;
  BIO* out_ = nullptr;
  bool heard_anything_ = false;
  bool heard_tls_ = false;
  bool asked_for_certificate_ = false;
  unsigned long error_ = 0;
};

// The names in the certificate: "a.example, 10.0.0.1".
std::string NamesIn(const X509* certificate) {
  std::vector<std::string> names;
  using NamesPtr = std::unique_ptr<GENERAL_NAMES, Freeing<GENERAL_NAMES_free>>;
  const NamesPtr alternatives(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; alternatives != nullptr && i < sk_GENERAL_NAME_num(alternatives.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(alternatives.get(), i);
    if (name->type == GEN_DNS) {
      const ASN1_STRING* const text = name->d.dNSName;
      names.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                         static_cast<size_t>(ASN1_STRING_length(text)));
    } else if (name->type == GEN_IPADD) {
      const ASN1_STRING* const bytes = name->d.iPAddress;
      char text[INET6_ADDRSTRLEN] = "";
      inet_ntop(ASN1_STRING_length(bytes) == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(bytes), text, sizeof text);
      names.emplace_back(text);
    }
  }
  return names.empty() ? "no name" : absl::StrJoin(names, ", ");
}

// What a client finds wrong with the server's certificate.
absl::Status JudgeCertificate(const TlsLink& link, const TlsFiles& files, const std::string& host) {
  const X509* const certificate = SSL_get0_peer_certificate(link.ssl());
  const long verdict = SSL_get_verify_result(link.ssl());
  if (certificate == nullptr) return FailedPrecondition("it has no certificate");
  switch (verdict) {
    case X509_V_OK:
      return absl::OkStatus();
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return FailedPrecondition("its certificate ", NotValidNow(certificate));
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return FailedPrecondition("its certificate is for ", NamesIn(certificate), ", not for ", host);
    default:
      return FailedPrecondition("its certificate is not signed by ",
                                files.ca.empty() ? "a CA that this machine trusts" : "the CA of " + files.ca, " (",
                                X509_verify_cert_error_string(verdict), ")");
  }
}

absl::Status DiagnoseTls(Socket& socket, const TlsFiles& files, const std::string& host) {
  TERRANE_ASSIGN_OR_RETURN(const TlsPem pem, ReadTls(files));
  TlsLink link(&socket, pem, host);
  const bool connected = link.Handshake();
  if (!connected && !link.heard_anything()) return Unavailable("it accepts connections, but is silent");
  if (!connected && !link.heard_tls()) {
    return FailedPrecondition("it does not use TLS, but this process does (settings tls-ca, tls-certificate)");
  }
  if (connected) TERRANE_RETURN_IF_ERROR(JudgeCertificate(link, files, host));
  // With TLS 1.3 the server checks the client's certificate only after the client has finished the handshake.
  if (connected && link.Read()) return absl::OkStatus();
  if (link.asked_for_certificate() && files.certificate.empty()) {
    return FailedPrecondition("it requires a client certificate (settings tls-certificate, tls-key)");
  }
  // A server that refuses a certificate sends the reason and closes the connection. The reason may get lost.
  const std::string reason = link.error() == 0 ? "" : StrCat(" (", ERR_reason_error_string(link.error()), ")");
  if (link.asked_for_certificate() && (link.error() != 0 || socket.ended())) {
    // ReadTls has found the certificate valid by the clock of this machine.
    const int alert = ERR_GET_REASON(link.error());
    const bool of_time = alert == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED || alert == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE;
    return FailedPrecondition(
        "it does not accept the certificate ", files.certificate, reason,
        of_time ? "; the certificate is valid by the clock of this machine, so check the server's clock"
                : "; check that the server's tls-ca has signed it, and that the server's clock is right");
  }
  if (link.error() != 0) return FailedPrecondition("it refuses a TLS connection", reason);
  return Unavailable("it accepts connections, but is silent");
}

absl::Status DiagnosePlain(Socket& socket, const addrinfo& address, milliseconds limit) {
  // The preface of HTTP/2 and empty settings. A gRPC server answers with its own settings.
  socket.Send(std::string_view("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33));
  const std::string answer = socket.Receive();
  if (answer.size() >= 9 && answer[3] == 4) return absl::OkStatus();
  if (answer.starts_with("HTTP/")) return FailedPrecondition("it is a web server");
  Socket again;
  if (again.Connect(address, limit) == 0) {
    TlsLink link(&again, TlsPem(), "");
    if (link.Handshake() || link.heard_tls()) {
      return FailedPrecondition("it uses TLS, but this process does not (setting tls-ca)");
    }
  }
  if (!answer.empty()) return FailedPrecondition("it does not speak gRPC");
  return Unavailable("it accepts connections, but is silent");
}

}  // namespace

absl::Status Diagnose(const std::string& endpoint, const TlsFiles& tls, milliseconds limit) {
  const std::string address = MappedAddress(endpoint);
  if (address.starts_with("unix:")) return absl::OkStatus();
  const auto host_of = [](std::string_view text) {
    text = text.substr(0, text.rfind(':'));
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    return std::string(text);
  };
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string host = host_of(address);
  const int unresolved = getaddrinfo(host.c_str(), address.substr(address.rfind(':') + 1).c_str(), &hints, &found);
  if (unresolved == EAI_AGAIN) return Unavailable("the name ", host, " cannot be resolved at present");
  if (unresolved != 0) return FailedPrecondition("the name ", host, " does not resolve: ", gai_strerror(unresolved));
  const std::unique_ptr<addrinfo, Freeing<freeaddrinfo>> addresses(found);
  int error = 0;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    Socket socket;
    error = socket.Connect(*one, limit);
    if (error != 0) continue;
    return tls.encrypts_calls() ? DiagnoseTls(socket, tls, host_of(endpoint)) : DiagnosePlain(socket, *one, limit);
  }
  if (error == ECONNREFUSED) return Unavailable("cannot connect: connection refused");
  if (error == ETIMEDOUT) return Unavailable("the machine does not answer");
  return Unavailable("cannot connect: ", strerror(error));
}

}  // namespace terrane::rpc
