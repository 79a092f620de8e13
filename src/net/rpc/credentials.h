// TLS files, and the addresses that a server may listen on. Loopback addresses need no protection. Others need TLS, or
// a flag that allows unencrypted connections.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/frames/tls.h"

namespace terrane::rpc {

// Which clients a server with TLS and a `ca` accepts.
enum class ClientCertificates {
  kRequired,  // those with a certificate that `ca` signed
  kOptional,  // also those without one
  kIgnored,   // all; no certificate is requested
};

// The steps by which a running cluster switches TLS on. Processes in neighbouring steps can talk to each other.
enum class TlsMode {
  kAllow,    // accepts both kinds of connections, and opens unencrypted ones
  kPrefer,   // accepts both kinds, and opens encrypted ones
  kRequire,  // only encrypted ones
};

// Paths of PEM files.
struct TlsFiles {
  std::string certificate;  // this process's certificate, followed by its chain; required for servers
  std::string key;
  std::string ca;  // certificates of the CAs to trust
  ClientCertificates clients = ClientCertificates::kRequired;
  TlsMode mode = TlsMode::kRequire;
  bool empty() const { return certificate.empty() && key.empty() && ca.empty(); }
  // Whether the connections that this process opens are encrypted.
  bool encrypts_calls() const { return !empty() && mode != TlsMode::kAllow; }
  // Whether those that it accepts are.
  bool is_required() const { return !empty() && mode == TlsMode::kRequire; }
  bool accepts_both() const { return !empty() && mode != TlsMode::kRequire; }
};

// The contents of the files.
struct TlsPem {
  std::string certificate;
  std::string key;
  std::string ca;
};

// kInvalidArgument, with the name of the file: it cannot be read, has the wrong content or has expired; or certificate
// and key do not belong together, or one of them is missing.
absl::StatusOr<TlsPem> ReadTls(const TlsFiles& files);

// For connections of frames to servers; null: without TLS. New connections use renewed files (renewing_tls.h).
absl::StatusOr<std::shared_ptr<const frames::Tls>> TlsOfClient(const TlsFiles& files);
// The same for the connections that a server accepts.
absl::StatusOr<std::shared_ptr<const frames::Tls>> TlsOfServer(const TlsFiles& files);

// Whether clients that connect to this host name or address accept the certificate in the PEM file.
bool IsCertificateFor(const std::string& file, const std::string& host);

struct CertificateFacts {
  frames::Certificate subject;
  std::chrono::milliseconds expires{0};  // wall clock
};
// Of the first certificate in the text, valid or not. nullopt: there is none.
std::optional<CertificateFacts> FactsOf(std::string_view pem);
// What the certificate of this process is for. kUnnamed also if there is none.
frames::Holder HolderOf(const TlsFiles& files);

// True for "127.0.0.1:7000", "localhost:0", "[::1]:7000" and "unix:/path".
bool IsLoopback(std::string_view address);

// OK if a process may listen on the address. kInvalidArgument says what to do.
absl::Status CheckListenAddress(std::string_view address, const TlsFiles& tls, bool insecure);

}  // namespace terrane::rpc
