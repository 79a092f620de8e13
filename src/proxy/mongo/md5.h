// The checksum of filemd5 and dbHash.
#pragma once

#include <openssl/evp.h>

#include <array>
#include <memory>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "common/base/status.h"

namespace terrane::mongo {

class Md5 {
 public:
  // Call it first.
  absl::Status Begin() {
    if (context_ != nullptr && EVP_DigestInit_ex(context_.get(), EVP_md5(), nullptr) == 1) return absl::OkStatus();
    return FailedPrecondition("the OpenSSL of this proxy does not offer MD5");
  }
  void Add(std::string_view bytes) { EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()); }
  // In hex.
  std::string Finish() {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    EVP_DigestFinal_ex(context_.get(), digest.data(), &size);
    return absl::BytesToHexString({reinterpret_cast<const char*>(digest.data()), size});
  }

 private:
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
};

}  // namespace terrane::mongo
