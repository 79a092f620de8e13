#include "cluster/access/authority.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "net/frames/stream.h"
#include "net/rpc/openssl.h"
#include "net/rpc/scram.h"

namespace terrane::access {
namespace {

using rpc::KeyPtr;
using rpc::X509Ptr;

// A certificate is valid from a little before it is made, for machines whose clocks lag behind.
constexpr std::chrono::seconds kBackdated = std::chrono::hours(1);
constexpr char kNameOfAuthority[] = "Terrane authority ";

struct Signer {
  X509Ptr certificate;
  KeyPtr key;
};

absl::Status OpenSslFailure(std::string_view what) {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return InvalidArgument("cannot ", what, ": ", reason != nullptr ? reason : "unknown reason");
}

template <typename Write>
std::string PemOf(Write write) {
  const rpc::BioPtr out(BIO_new(BIO_s_mem()));
  write(out.get());
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(out.get(), &bytes));
  return {bytes, size};
}

X509Ptr ParseCertificate(const std::string& pem) {
  return X509Ptr(PEM_read_bio_X509(rpc::Reader(pem).get(), nullptr, nullptr, nullptr));
}

absl::StatusOr<Signer> SignerOf(const KeyedCertificate& authority) {
  const auto no_password = [](char*, int, int, void*) { return -1; };
  Signer signer{ParseCertificate(authority.certificate),
                KeyPtr(PEM_read_bio_PrivateKey(rpc::Reader(authority.key).get(), nullptr, no_password, nullptr))};
  if (!signer.certificate || !signer.key || X509_check_private_key(signer.certificate.get(), signer.key.get()) != 1)
    return OpenSslFailure("use the certificate and the key of the authority");
  if (const std::string why = rpc::NotValidNow(signer.certificate.get()); !why.empty())
    return InvalidArgument("the certificate of the authority ", why);
  return signer;
}

bool AddToName(X509* certificate, const char* field, const std::string& value) {
  return X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), field, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(value.data()),
                                    static_cast<int>(value.size()), -1, 0) == 1;
}

bool AddExtension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, rpc::Freeing<X509_EXTENSION_free>> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

// Sets the serial number and the dates. The certificate ends no later than its issuer.
absl::StatusOr<std::string> Sign(X509* certificate, X509* issuer, EVP_PKEY* key, std::chrono::hours valid) {
  const std::string bytes = rpc::SecretRandomBytes(16);
  const std::unique_ptr<BIGNUM, rpc::Freeing<BN_free>> serial(
      BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()), nullptr));
  bool good = BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
              X509_gmtime_adj(X509_getm_notBefore(certificate), -kBackdated.count()) != nullptr &&
              X509_gmtime_adj(X509_getm_notAfter(certificate), std::chrono::seconds(valid).count()) != nullptr &&
              X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1;
  if (good && ASN1_TIME_compare(X509_get0_notAfter(certificate), X509_get0_notAfter(issuer)) > 0)
    good = X509_set1_notAfter(certificate, X509_get0_notAfter(issuer)) == 1;
  if (!good || X509_sign(certificate, key, EVP_sha256()) == 0) return OpenSslFailure("sign the certificate");
  return PemOf([&](BIO* out) { PEM_write_bio_X509(out, certificate); });
}

// With a new key. `unit` may be empty.
absl::StatusOr<Signer> BeginCertificate(const std::string& unit, const std::string& name) {
  Signer made{X509Ptr(X509_new()), KeyPtr(EVP_EC_gen("P-256"))};
  X509* const certificate = made.certificate.get();
  if (made.key != nullptr && X509_set_version(certificate, X509_VERSION_3) == 1 &&
      X509_set_pubkey(certificate, made.key.get()) == 1 && (unit.empty() || AddToName(certificate, "OU", unit)) &&
      AddToName(certificate, "CN", name) &&
      AddExtension(certificate, certificate, NID_subject_key_identifier, "hash")) {
    return made;
  }
  return OpenSslFailure("make a certificate for " + name);
}

std::string PemOfKey(const KeyPtr& key) {
  return PemOf([&](BIO* out) { PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr); });
}

// "DNS:db1" or "IP:10.0.0.1".
absl::StatusOr<std::string> AlternativeName(const std::string& host) {
  const std::unique_ptr<ASN1_OCTET_STRING, rpc::Freeing<ASN1_OCTET_STRING_free>> address(a2i_IPADDRESS(host.c_str()));
  if (address != nullptr) return "IP:" + host;
  const auto allowed = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_'; };
  if (!host.empty() && absl::ascii_isalnum(host.front()) && std::ranges::all_of(host, allowed)) return "DNS:" + host;
  return InvalidArgument("\"", host, "\" is not a host name or an IP address; write it without a port");
}

}  // namespace

absl::StatusOr<KeyedCertificate> MakeAuthority(std::chrono::hours valid) {
  // With the same name, a certificate of another cluster would fail with a confusing error about its signature.
  const std::string name = kNameOfAuthority + absl::BytesToHexString(rpc::SecretRandomBytes(4));
  TERRANE_ASSIGN_OR_RETURN(const Signer own, BeginCertificate("", name));
  X509* const certificate = own.certificate.get();
  if (!AddExtension(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") ||
      !AddExtension(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign")) {
    return OpenSslFailure("make the certificate of the authority");
  }
  TERRANE_ASSIGN_OR_RETURN(std::string pem, Sign(certificate, certificate, own.key.get(), valid));
  return KeyedCertificate{std::move(pem), PemOfKey(own.key)};
}

bool HasForeignAuthority(const std::string& authorities) {
  const rpc::BioPtr reader = rpc::Reader(authorities);
  while (const X509Ptr authority{PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr)}) {
    if (!frames::SubjectOf(authority.get()).name.starts_with(kNameOfAuthority)) return true;
  }
  ERR_clear_error();
  return false;
}

absl::StatusOr<KeyedCertificate> Issue(const KeyedCertificate& authority, const frames::Certificate& subject,
                                       const std::vector<std::string>& hosts, std::chrono::hours valid) {
  TERRANE_ASSIGN_OR_RETURN(const Signer signer, SignerOf(authority));
  std::vector<std::string> names;
  for (const std::string& host : hosts) {
    TERRANE_ASSIGN_OR_RETURN(names.emplace_back(), AlternativeName(host));
  }
  TERRANE_ASSIGN_OR_RETURN(const Signer own,
                           BeginCertificate(StrCat("terrane-", NameOf(subject.holder)), subject.name));
  const auto add = [&](int kind, const std::string& value) {
    return AddExtension(own.certificate.get(), signer.certificate.get(), kind, value);
  };
  const bool serves = subject.holder != frames::Holder::kClient;
  if (!add(NID_basic_constraints, "critical,CA:FALSE") || !add(NID_key_usage, "critical,digitalSignature") ||
      !add(NID_ext_key_usage, serves ? "serverAuth,clientAuth" : "clientAuth") ||
      !add(NID_authority_key_identifier, "keyid") ||
      (!names.empty() && !add(NID_subject_alt_name, absl::StrJoin(names, ",")))) {
    return OpenSslFailure("make a certificate for " + subject.name);
  }
  TERRANE_ASSIGN_OR_RETURN(std::string pem,
                           Sign(own.certificate.get(), signer.certificate.get(), signer.key.get(), valid));
  return KeyedCertificate{std::move(pem), PemOfKey(own.key)};
}

absl::StatusOr<std::string> Renew(const KeyedCertificate& authority, const std::string& certificate,
                                  std::chrono::hours valid) {
  TERRANE_ASSIGN_OR_RETURN(const Signer signer, SignerOf(authority));
  const X509Ptr renewed = ParseCertificate(certificate);
  if (renewed == nullptr || X509_verify(renewed.get(), signer.key.get()) != 1) {
    ERR_clear_error();
    return FailedPrecondition("this authority has not signed it");
  }
  return Sign(renewed.get(), signer.certificate.get(), signer.key.get(), valid);
}

}  // namespace terrane::access
