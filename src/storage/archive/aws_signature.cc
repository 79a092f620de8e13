#include "storage/archive/aws_signature.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "common/base/strings.h"

namespace terrane::archive {
namespace {

std::string Sha256InHex(std::string_view text) {
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
         reinterpret_cast<unsigned char*>(hash.data()));
  return absl::BytesToHexString(hash);
}

std::string AwsHmac(std::string_view key, std::string_view text) {
  std::string code(SHA256_DIGEST_LENGTH, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
       text.size(), reinterpret_cast<unsigned char*>(code.data()), nullptr);
  return code;
}

}  // namespace

void SignForAws(const AwsKeys& keys, std::string_view region, std::string_view service,
                std::chrono::system_clock::time_point now, HttpRequest* request) {
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", absl::FromChrono(now), absl::UTCTimeZone());
  const std::string day = time.substr(0, time.find('T'));
  // The server compares the body with this hash, so it stores nothing that was damaged on the way.
  const std::string body_hash = Sha256InHex(request->body);
  HttpFields& headers = request->headers;
  headers["host"] = request->address.host;
  headers["x-amz-content-sha256"] = body_hash;
  headers["x-amz-date"] = time;
  if (!keys.session_token.empty()) headers["x-amz-security-token"] = keys.session_token;

  std::string names;
  std::string lines;
  for (const auto& [name, value] : headers) {
    StrAppend(&names, names.empty() ? "" : ";", name);
    StrAppend(&lines, name, ":", value, "\n");
  }
  const std::string& path = request->address.path;
  const std::string canonical = StrCat(request->method, "\n", path.empty() ? "/" : path, "\n",
                                       QueryText(request->query), "\n", lines, "\n", names, "\n", body_hash);
  const std::string scope = StrCat(day, "/", region, "/", service, "/aws4_request");
  const std::string key =
      AwsHmac(AwsHmac(AwsHmac(AwsHmac("AWS4" + keys.secret, day), region), service), "aws4_request");
  const std::string signature =
      AwsHmac(key, StrCat("AWS4-HMAC-SHA256\n", time, "\n", scope, "\n", Sha256InHex(canonical)));
  headers["authorization"] = StrCat("AWS4-HMAC-SHA256 Credential=", keys.id, "/", scope, ", SignedHeaders=", names,
                                    ", Signature=", absl::BytesToHexString(signature));
}

}  // namespace terrane::archive
