// The settings that AWS's own tools read: variables of the environment, and the profiles of ~/.aws/config and
// ~/.aws/credentials.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "storage/archive/http_client.h"

namespace terrane::archive {

class AwsSettings {
 public:
  // Gives the value of a variable, or "".
  using Environment = std::function<std::string(const char* name)>;
  // Names are in lower case. An indented setting has its parent in front: "s3.addressing_style".
  using Profile = std::map<std::string, std::string>;

  // Reads the files. They may be missing.
  explicit AwsSettings(Environment environment);
  static Environment OfThisProcess();

  std::string Variable(const char* name) const { return environment_(name); }
  const Environment& environment() const { return environment_; }

  // Of the profile in use. This function and the next ones return "" for what is not set.
  std::string Get(const std::string& setting) const;
  // The variable, or else that setting.
  std::string Get(const char* variable, const std::string& setting) const;
  std::string Region() const;
  // `service`: "s3" or "sts".
  std::string Endpoint(const std::string& service) const;
  // Amazon's own address for the service in that region.
  static std::string AmazonEndpoint(std::string_view service, std::string_view region);
  HttpClient::Options HttpOptions() const;

  const std::string& profile_name() const { return profile_name_; }
  // kNotFound: neither file has it. Other errors say why a file that may have it cannot be read.
  absl::StatusOr<Profile> FindProfile(const std::string& name) const;

 private:
  void ReadFile(const char* variable, const std::string& name);
  std::string GetIn(const std::string& section, const std::string& setting) const;

  Environment environment_;
  std::string profile_name_;
  std::map<std::string, Profile> sections_;  // "profile default", "services local"
  std::string files_;                        // their paths, for messages
  absl::Status unreadable_;
};

}  // namespace terrane::archive
