// What the errors of S3 mean, and what the operator can do about them. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "storage/archive/http_client.h"
#include "storage/archive/s3_place.h"

namespace terrane::archive {

// The same request may pass later.
bool IsBusyAnswer(const HttpAnswer& answer);
// The same request may pass with newer keys.
bool RefusesKeys(const HttpAnswer& answer);

// `path` names the file or folder, and `origin` says where the keys are from.
absl::Status StatusOfAnswer(const HttpAnswer& answer, const HttpRequest& request, const S3Place& place,
                            std::string_view path, std::string_view origin);

}  // namespace terrane::archive
