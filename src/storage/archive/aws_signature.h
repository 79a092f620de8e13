// Signature Version 4 of AWS. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "storage/archive/http_client.h"

namespace terrane::archive {

struct AwsKeys {
  std::string id;
  std::string secret;
  std::string session_token;
  std::optional<std::chrono::system_clock::time_point> expires;
  friend bool operator==(const AwsKeys&, const AwsKeys&) = default;
};

// Adds the headers of the signature, which covers the body and all other headers. `service`: "s3" or "sts".
void SignForAws(const AwsKeys& keys, std::string_view region, std::string_view service,
                std::chrono::system_clock::time_point now, HttpRequest* request);

}  // namespace terrane::archive
