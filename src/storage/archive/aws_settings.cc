#include "storage/archive/aws_settings.h"

#include <cstdlib>
#include <filesystem>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/base/status.h"
#include "common/runtime/process.h"

namespace terrane::archive {
namespace {

using AwsSections = std::map<std::string, AwsSettings::Profile>;

// In the file `config`, [default] is short for [profile default]. The other file has only the names of profiles.
std::string NameOfSection(absl::string_view heading, bool is_config) {
  const std::vector<std::string> words = absl::StrSplit(heading, absl::ByAnyChar(" \t\""), absl::SkipEmpty());
  const std::string name = absl::StrJoin(words, " ");
  return is_config && name != "default" ? name : "profile " + name;
}

// Errors quote no line, which could have a key.
absl::Status ParseAwsFile(std::string_view text, bool is_config, AwsSections* sections) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  if (text.contains('\0')) return InvalidArgument("it is not UTF-8; save it in that encoding");
  AwsSettings::Profile* section = nullptr;
  std::string parent;  // a setting without a value
  size_t indent_of_parent = 0;
  int number = 0;
  for (const absl::string_view whole : absl::StrSplit(ToAbsl(text), '\n')) {
    ++number;
    const absl::string_view line = absl::StripAsciiWhitespace(whole);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (const size_t end = line.find(']'); line[0] == '[' && end != absl::string_view::npos) {
      section = &(*sections)[NameOfSection(line.substr(1, end - 1), is_config)];
      parent.clear();
      continue;
    }
    const size_t equals = line.find('=');
    if (section == nullptr || equals == absl::string_view::npos)
      return InvalidArgument("line ", number, ": expected ", section == nullptr ? "[PROFILE]" : "NAME = VALUE");
    const std::string name = absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.substr(0, equals)));
    const std::string value(absl::StripAsciiWhitespace(line.substr(equals + 1)));
    const size_t indent = whole.find_first_not_of(" \t");
    const bool is_nested = !parent.empty() && indent > indent_of_parent;
    (*section)[is_nested ? StrCat(parent, ".", name) : name] = value;
    if (is_nested) continue;
    parent = value.empty() ? name : "";
    indent_of_parent = indent;
  }
  return absl::OkStatus();
}

}  // namespace

AwsSettings::AwsSettings(Environment environment)
    : environment_(std::move(environment)), profile_name_(Variable("AWS_PROFILE")) {
  if (profile_name_.empty()) profile_name_ = "default";
  ReadFile("AWS_CONFIG_FILE", "config");
  ReadFile("AWS_SHARED_CREDENTIALS_FILE", "credentials");
}

AwsSettings::Environment AwsSettings::OfThisProcess() {
  return [](const char* name) -> std::string {
    const char* const value = std::getenv(name);
    return value == nullptr ? "" : value;
  };
}

void AwsSettings::ReadFile(const char* variable, const std::string& name) {
  const bool is_named = !Variable(variable).empty();
  std::string path = is_named ? Variable(variable) : "~/.aws/" + name;
  StrAppend(&files_, files_.empty() ? "" : " or ", path);
  if (path.starts_with("~/")) path.replace(0, 1, Variable("HOME"));
  std::error_code ignored;
  if (!std::filesystem::exists(path, ignored)) return;
  const absl::StatusOr<std::string> text = ReadWholeFile(path);
  const absl::Status status = text.ok() ? ParseAwsFile(*text, name == "config", &sections_) : text.status();
  if (!status.ok()) unreadable_.Update(InvalidArgument(path, ": ", MessageOf(status)));
}

std::string AwsSettings::GetIn(const std::string& section, const std::string& setting) const {
  const auto found = sections_.find(section);
  return found != sections_.end() && found->second.contains(setting) ? found->second.at(setting) : "";
}

std::string AwsSettings::Get(const std::string& setting) const {
  return GetIn("profile " + profile_name_, setting);
}

std::string AwsSettings::Get(const char* variable, const std::string& setting) const {
  return Variable(variable).empty() ? Get(setting) : Variable(variable);
}

std::string AwsSettings::Region() const {
  return Variable("AWS_REGION").empty() ? Get("AWS_DEFAULT_REGION", "region") : Variable("AWS_REGION");
}

std::string AwsSettings::Endpoint(const std::string& service) const {
  const std::string own_variable = "AWS_ENDPOINT_URL_" + absl::AsciiStrToUpper(service);
  for (const std::string& endpoint :
       {Variable(own_variable.c_str()), Variable("AWS_ENDPOINT_URL"),
        GetIn("services " + Get("services"), service + ".endpoint_url"), Get(service + ".endpoint_url")}) {
    if (!endpoint.empty()) return endpoint;
  }
  return Get("endpoint_url");
}

std::string AwsSettings::AmazonEndpoint(std::string_view service, std::string_view region) {
  return StrCat("https://", service, ".", region, ".amazonaws.com", region.starts_with("cn-") ? ".cn" : "");
}

HttpClient::Options AwsSettings::HttpOptions() const {
  return {.ca_file = Get("AWS_CA_BUNDLE", "ca_bundle")};
}

absl::StatusOr<AwsSettings::Profile> AwsSettings::FindProfile(const std::string& name) const {
  TERRANE_RETURN_IF_ERROR(unreadable_);
  const auto found = sections_.find("profile " + name);
  if (found == sections_.end()) return NotFound("there is no profile ", name, " in ", files_);
  return found->second;
}

}  // namespace terrane::archive
