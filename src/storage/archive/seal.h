// Compresses the files of an archive with Zstandard, and encrypts them with OpenSSL's AES-256-GCM if it has a key.
// docs/internals/backups.md describes the bytes.
//
// An archive has a random key of its own. The operator's secret only encrypts that key, so the shards never learn the secret.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace terrane::archive {

// Can be copied. Thread-safe.
class Seal {
 public:
  // Only compresses.
  Seal() = default;
  // With a new random key.
  static absl::StatusOr<Seal> Create(std::string_view secret);
  // kPermissionDenied: another secret has wrapped this key.
  static absl::StatusOr<Seal> Unwrap(std::string_view secret, const std::string& wrapped_key);
  // For a shard, from file_key(). It cannot sign.
  static absl::StatusOr<Seal> OfFileKey(const std::string& key);

  bool encrypts() const { return !file_key_.empty(); }
  const std::string& file_key() const { return file_key_; }
  const std::string& wrapped_key() const { return wrapped_key_; }

  // The result opens only under the same name, if it is encrypted.
  absl::StatusOr<std::string> Close(std::string_view name, std::string_view content) const;
  // kDataLoss says what is wrong, without the name.
  absl::StatusOr<std::string> Open(std::string_view name, std::string stored) const;
  // The same without the work of decompressing.
  absl::Status Check(std::string_view name, std::string stored) const;

  std::string Sign(std::string_view text) const;
  bool HasSigned(std::string_view text, std::string_view signature) const;

 private:
  // Leaves the compressed bytes.
  absl::Status Unpack(std::string_view name, std::string* stored) const;

  std::string file_key_;
  std::string signing_key_;
  std::string wrapped_key_;
};

}  // namespace terrane::archive
