// The keys that sign requests to S3. Those of a role expire, so a command may supply new ones.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"

namespace terrane::archive {

struct S3Keys {
  std::string id;
  std::string secret;
  std::string session_token;
  friend bool operator==(const S3Keys&, const S3Keys&) = default;
};

// Thread-safe.
class S3KeySource {
 public:
  explicit S3KeySource(S3Keys keys = {}) : keys_(std::move(keys)) {}
  // Takes the output of TERRANE_S3_KEYS_COMMAND, which has the form of AWS's credential_process. Without that variable,
  // takes AWS's variables. Errors quote no key.
  static absl::StatusOr<std::unique_ptr<S3KeySource>> FromEnvironment();

  S3Keys Get() const;
  // The store has refused these keys. Returns whether there are others now.
  absl::StatusOr<bool> Renew(const S3Keys& refused);

 private:
  std::string command_;
  mutable Mutex mutex_;
  S3Keys keys_ ABSL_GUARDED_BY(mutex_);
};

// What a shell command prints, up to 64 KiB. Errors call it `name`.
absl::StatusOr<std::string> OutputOfKeyCommand(const std::string& command, const std::string& name);

// Empty: it is not set.
std::string S3Variable(const char* name);

}  // namespace terrane::archive
