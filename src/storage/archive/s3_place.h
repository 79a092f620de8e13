// Where a backup lies in S3, and how requests name it.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/archive/aws_settings.h"
#include "storage/archive/http_client.h"
#include "terrane/v1/backup_jobs.pb.h"

namespace terrane::archive {

inline constexpr std::string_view kS3Scheme = "s3://";

// The options of a command that begin with --s3-. Each may be empty.
struct S3Options {
  std::string endpoint;
  std::string addressing;  // "path" or "virtual"
  std::string encryption;  // by the store: "AES256", "aws:kms" or "aws:kms:dsse"
  std::string kms_key;
  bool instance_role = false;

  // The name of an option that is set; empty: none is.
  std::string_view AnyGiven() const;
};

struct S3Place {
  // `name` is s3://BUCKET/PREFIX.
  static absl::StatusOr<S3Place> Parse(std::string_view name, const S3Options& options, const AwsSettings& settings);
  static absl::StatusOr<S3Place> FromProto(const v1::ArchivePlace& place);
  // Without keys and authorities. Empty if the names are not UTF-8.
  v1::ArchivePlace ToProto() const;

  HttpAddress AddressOfBucket() const;
  // `name` follows the prefix.
  HttpAddress AddressOf(std::string_view name) const;

  HttpAddress endpoint;
  std::string bucket;
  std::string prefix;  // empty, or with a slash at the end
  std::string region;
  bool bucket_in_host = false;
  std::string encryption;
  std::string kms_key;
};

}  // namespace terrane::archive
