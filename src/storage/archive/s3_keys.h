// Finds the keys that sign requests to S3, in the places and the order of docs/reference/s3.md. Those of a role expire, so it
// also renews them.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "storage/archive/aws_settings.h"
#include "storage/archive/aws_signature.h"

namespace terrane::archive {

// Thread-safe; calls may block. Errors quote no key.
class S3KeySource {
 public:
  struct Found {
    AwsKeys keys;
    std::string origin;  // for messages: "the profile default"
  };
  using Search = std::function<absl::StatusOr<Found>()>;

  // Without `search`, the keys never change.
  explicit S3KeySource(Found found, Search search = nullptr) : search_(std::move(search)), found_(std::move(found)) {}
  static absl::StatusOr<std::unique_ptr<S3KeySource>> Find(const AwsSettings::Environment& environment,
                                                           bool may_ask_instance);

  // First tries to renew keys that expire soon.
  Found Get();
  // The store has refused these keys. Returns whether there are others now.
  absl::StatusOr<bool> Renew(const AwsKeys& refused);

 private:
  const Search search_;
  Mutex mutex_;
  Found found_ ABSL_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point searched_ ABSL_GUARDED_BY(mutex_) = std::chrono::steady_clock::now();
};

// What a shell command prints, up to 64 KiB. Errors call it `name`.
absl::StatusOr<std::string> OutputOfKeyCommand(const std::string& command, const std::string& name);

}  // namespace terrane::archive
