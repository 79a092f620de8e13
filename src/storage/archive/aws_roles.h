// Fetches the temporary keys of a role. All functions block. Errors quote no key.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/archive/aws_settings.h"
#include "storage/archive/aws_signature.h"

namespace terrane::archive {

struct AwsRole {
  std::string arn;
  std::string session_name;  // this field and the next ones may be empty
  std::string external_id;
  std::string seconds;
};

// These two ask STS. Kubernetes gives a pod the file with the token.
absl::StatusOr<AwsKeys> AssumeRoleWithToken(const AwsSettings& settings, const AwsRole& role,
                                            const std::string& token_file);
absl::StatusOr<AwsKeys> AssumeRoleWithKeys(const AwsSettings& settings, const AwsRole& role, const AwsKeys& keys);

// Whether the environment names an agent that has keys, as ECS and EKS Pod Identity do.
bool HasContainerRole(const AwsSettings& settings);
absl::StatusOr<AwsKeys> KeysOfContainerRole(const AwsSettings& settings);

// Asks the metadata service of this machine. Call it only if the user has asked for that.
absl::StatusOr<AwsKeys> KeysOfInstanceRole(const AwsSettings& settings);

// As credential_process prints them, and as the agents of containers and instances answer.
absl::StatusOr<AwsKeys> KeysFromJson(std::string_view json);

}  // namespace terrane::archive
