#include "storage/archive/s3_keys.h"

#include <cstdio>
#include <set>

#include "common/base/status.h"
#include "storage/archive/aws_roles.h"

namespace terrane::archive {
namespace {

constexpr char kKeysCommandVariable[] = "TERRANE_S3_KEYS_COMMAND";
// Shards cannot renew the keys that they get, so these must last for a while.
constexpr std::chrono::minutes kRenewalBeforeExpiry(10);
constexpr std::chrono::seconds kBetweenEarlyRenewals(30);

using FoundKeys = absl::StatusOr<S3KeySource::Found>;

FoundKeys KeysWithOrigin(absl::StatusOr<AwsKeys> keys, const std::string& origin) {
  if (!keys.ok()) return Annotate(keys.status(), "cannot get the keys of S3 from " + origin);
  return S3KeySource::Found{*std::move(keys), origin};
}

absl::StatusOr<AwsKeys> KeysFromCommand(const std::string& command, const std::string& name) {
  TERRANE_ASSIGN_OR_RETURN(const std::string output, OutputOfKeyCommand(command, name));
  return KeysFromJson(output);
}

class KeySearch {
 public:
  KeySearch(const AwsSettings::Environment& environment, bool may_ask_instance)
      : settings_(environment), may_ask_instance_(may_ask_instance) {}

  FoundKeys Run() {
    if (const std::string command = settings_.Variable(kKeysCommandVariable); !command.empty())
      return KeysWithOrigin(KeysFromCommand(command, "the command"), kKeysCommandVariable);
    if (!(settings_.Variable("AWS_ACCESS_KEY_ID") + settings_.Variable("AWS_SECRET_ACCESS_KEY")).empty())
      return KeysWithOrigin(FromVariables(), "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    if (const std::string file = settings_.Variable("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty()) {
      const AwsRole role{settings_.Variable("AWS_ROLE_ARN"), settings_.Variable("AWS_ROLE_SESSION_NAME")};
      return KeysWithOrigin(AssumeRoleWithToken(settings_, role, file), "the role of AWS_WEB_IDENTITY_TOKEN_FILE");
    }
    absl::StatusOr<AwsKeys> of_profile = FromProfile(settings_.profile_name());
    // A profile may have only a region. But one that the user has named must exist.
    const bool is_missing =
        !settings_.Variable("AWS_PROFILE").empty() && !settings_.FindProfile(settings_.profile_name()).ok();
    if (is_missing && absl::IsNotFound(of_profile.status()))
      return InvalidArgument("AWS_PROFILE: ", MessageOf(of_profile.status()));
    if (!absl::IsNotFound(of_profile.status()))
      return KeysWithOrigin(std::move(of_profile), "the profile " + settings_.profile_name());
    if (HasContainerRole(settings_))
      return KeysWithOrigin(KeysOfContainerRole(settings_), "the role of this container");
    if (may_ask_instance_) return KeysWithOrigin(KeysOfInstanceRole(settings_), "the role of this instance");
    return InvalidArgument("S3 needs keys, and ", MessageOf(of_profile.status()),
                           ". Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_PROFILE or ", kKeysCommandVariable,
                           ", or add --s3-instance-role");
  }

 private:
  absl::StatusOr<AwsKeys> FromVariables() const {
    AwsKeys keys{settings_.Variable("AWS_ACCESS_KEY_ID"), settings_.Variable("AWS_SECRET_ACCESS_KEY"),
                 settings_.Variable("AWS_SESSION_TOKEN")};
    if (keys.id.empty() || keys.secret.empty()) return InvalidArgument("both variables must be set");
    return keys;
  }

  // kNotFound: it is missing, or says nothing about keys.
  absl::StatusOr<AwsKeys> FromProfile(const std::string& name) {
    TERRANE_ASSIGN_OR_RETURN(AwsSettings::Profile profile, settings_.FindProfile(name));
    // A profile may take its role with its own keys.
    if (!profile["role_arn"].empty() && assumed_.insert(name).second) return FromRoleOf(std::move(profile));
    AwsKeys keys{profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]};
    if (keys.id.empty() != keys.secret.empty())
      return InvalidArgument("it needs both aws_access_key_id and aws_secret_access_key");
    if (!keys.id.empty()) return keys;
    if (!profile["credential_process"].empty())
      return KeysFromCommand(profile["credential_process"], "credential_process");
    if (profile.contains("sso_session") || profile.contains("sso_start_url") || profile.contains("login_session"))
      return NeedsAwsTool("a login");
    return NotFound("the profile ", name, " has no keys");
  }

  absl::StatusOr<AwsKeys> FromRoleOf(AwsSettings::Profile profile) {
    if (profile.contains("mfa_serial")) return NeedsAwsTool("a second factor");
    const AwsRole role{profile["role_arn"], profile["role_session_name"], profile["external_id"],
                       profile["duration_seconds"]};
    if (!profile["web_identity_token_file"].empty())
      return AssumeRoleWithToken(settings_, role, profile["web_identity_token_file"]);
    const absl::StatusOr<AwsKeys> keys = profile["source_profile"].empty()
                                             ? FromCredentialSource(profile["credential_source"])
                                             : FromProfile(profile["source_profile"]);
    if (absl::IsNotFound(keys.status())) return InvalidArgument("source_profile: ", MessageOf(keys.status()));
    return keys.ok() ? AssumeRoleWithKeys(settings_, role, *keys) : keys;
  }

  absl::StatusOr<AwsKeys> FromCredentialSource(const std::string& source) const {
    if (source == "EcsContainer") return KeysOfContainerRole(settings_);
    if (source == "Environment") return FromVariables();
    if (source != "Ec2InstanceMetadata")
      return InvalidArgument("role_arn needs source_profile, web_identity_token_file or a known credential_source");
    if (!may_ask_instance_) return InvalidArgument("credential_source = Ec2InstanceMetadata needs --s3-instance-role");
    return KeysOfInstanceRole(settings_);
  }

  static absl::Status NeedsAwsTool(std::string_view what) {
    return InvalidArgument("it needs ", what, ". Let AWS's tool do that: ", kKeysCommandVariable,
                           "='aws configure export-credentials'");
  }

  const AwsSettings settings_;
  const bool may_ask_instance_;
  std::set<std::string> assumed_;  // profiles whose role is under way
};

}  // namespace

absl::StatusOr<std::string> OutputOfKeyCommand(const std::string& command, const std::string& name) {
  constexpr size_t kMostOutput = size_t{64} << 10;
  FILE* const pipe = popen(command.c_str(), "re");
  if (pipe == nullptr) return Unavailable(name, " cannot be started");
  std::string output(kMostOutput, '\0');
  output.resize(std::fread(output.data(), 1, output.size(), pipe));
  if (pclose(pipe) != 0) return Unavailable(name, " has failed");
  return output;
}

absl::StatusOr<std::unique_ptr<S3KeySource>> S3KeySource::Find(const AwsSettings::Environment& environment,
                                                               bool may_ask_instance) {
  // Each search reads the files again, because other programs renew the keys in them.
  const Search search = [environment, may_ask_instance] { return KeySearch(environment, may_ask_instance).Run(); };
  TERRANE_ASSIGN_OR_RETURN(Found found, search());
  return std::make_unique<S3KeySource>(std::move(found), search);
}

S3KeySource::Found S3KeySource::Get() {
  const MutexLock lock(mutex_);
  const auto& expires = found_.keys.expires;
  if (search_ && expires && *expires < std::chrono::system_clock::now() + kRenewalBeforeExpiry &&
      std::chrono::steady_clock::now() > searched_ + kBetweenEarlyRenewals) {
    found_ = search_().value_or(found_);  // the store's refusal will bring the error to light
    searched_ = std::chrono::steady_clock::now();
  }
  return found_;
}

absl::StatusOr<bool> S3KeySource::Renew(const AwsKeys& refused) {
  const MutexLock lock(mutex_);
  if (search_ && found_.keys == refused) {
    searched_ = std::chrono::steady_clock::now();
    TERRANE_ASSIGN_OR_RETURN(found_, search_());
  }
  return found_.keys != refused;
}

}  // namespace terrane::archive
