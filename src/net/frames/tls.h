// Makes TLS sessions from PEM texts.
#pragma once

#include <openssl/ssl.h>

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "net/frames/stream.h"

namespace terrane::frames {

struct TlsText {
  std::string certificate;  // with its chain
  std::string key;
  std::string ca;
};

// Thread-safe.
class Tls {
 public:
  enum class Peers { kMustHaveCertificate, kMayHaveCertificate, kAreNotAsked };
  static absl::StatusOr<std::shared_ptr<const Tls>> ForServer(const TlsText& text, Peers peers);
  static absl::StatusOr<std::shared_ptr<const Tls>> ForClient(const TlsText& text);
  // Asks `current` for each new session, so that certificates can be renewed.
  static std::shared_ptr<const Tls> Following(std::function<std::shared_ptr<const Tls>()> current);

  SslPtr Accept() const;
  // `host`: a name or an address, which the server's certificate must have.
  SslPtr Connect(const std::string& host) const;

 private:
  using ContextPtr = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;
  explicit Tls(ContextPtr context, std::function<std::shared_ptr<const Tls>()> current = nullptr)
      : context_(std::move(context)), current_(std::move(current)) {}
  static absl::StatusOr<ContextPtr> Load(const SSL_METHOD* method, const TlsText& text);

  const ContextPtr context_;  // null if current_ is set
  const std::function<std::shared_ptr<const Tls>()> current_;
};

}  // namespace terrane::frames
