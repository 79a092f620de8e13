#include "storage/archive/aws_roles.h"

#include <thread>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "document/extended_json.h"
#include "document/json/json_dates.h"
#include "document/value.h"
#include "storage/archive/aws_xml.h"

namespace terrane::archive {
namespace {

constexpr char kFullUriVariable[] = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
constexpr char kRelativeUriVariable[] = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
constexpr char kAgentOfEcs[] = "http://169.254.170.2";
constexpr char kAgentOfInstances[] = "http://169.254.169.254";

// An agent runs on this machine, so it answers at once or never.
HttpClient::Options OptionsForAgent(const AwsSettings& settings) {
  HttpClient::Options options = settings.HttpOptions();
  options.connect_time = std::chrono::seconds(2);
  options.longest_silence = std::chrono::seconds(5);
  options.avoids_proxies = true;
  return options;
}

absl::StatusOr<HttpAddress> AddressForKeys(std::string_view url) {
  if (std::optional<HttpAddress> address = HttpAddress::Parse(url)) return *std::move(address);
  return InvalidArgument("its address is wrong; expected https://HOST[:PORT] or http://HOST[:PORT]");
}

// Returns the body of a successful answer.
absl::StatusOr<std::string> AskForKeys(const HttpClient& http, const HttpRequest& request) {
  constexpr int kAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<HttpAnswer> answer = http.Send(request);
    if (answer.ok() && answer->is_success()) return std::move(answer->body);
    const bool may_pass =
        answer.ok() ? answer->code == 429 || answer->code >= 500 : absl::IsUnavailable(answer.status());
    if (may_pass && attempt < kAttempts) {
      std::this_thread::sleep_for(attempt * std::chrono::milliseconds(200));
      continue;
    }
    if (!answer.ok()) return Annotate(answer.status(), request.address.host);
    return MakeStatus(
        may_pass ? absl::StatusCode::kUnavailable : absl::StatusCode::kPermissionDenied, request.address.host,
        " answers ",
        XmlText(answer->body, "Code").empty() ? StrCat(answer->code) : DescribeAwsError(answer->code, answer->body));
  }
}

absl::StatusOr<std::string> ReadToken(const std::string& file) {
  const absl::StatusOr<std::string> text = ReadWholeFile(file);
  if (!text.ok()) return InvalidArgument("cannot read the token ", file, ": ", MessageOf(text.status()));
  return std::string(absl::StripAsciiWhitespace(*text));
}

// `field` gives the value for a name, or "".
absl::StatusOr<AwsKeys> KeysFromFields(const std::function<std::string(std::string_view)>& field) {
  AwsKeys keys{field("AccessKeyId"), field("SecretAccessKey"), field("SessionToken")};
  if (keys.id.empty() || keys.secret.empty()) return InvalidArgument("expected AccessKeyId and SecretAccessKey");
  if (keys.session_token.empty()) keys.session_token = field("Token");
  // The clock counts nanoseconds in 64 bits, so it cannot hold the distant dates that stand for "never".
  constexpr int64_t kLatestMs = int64_t{1} << 42;
  if (const absl::StatusOr<int64_t> ms = document::ParseIsoDate(field("Expiration")); ms.ok() && *ms < kLatestMs)
    keys.expires = std::chrono::system_clock::time_point(std::chrono::milliseconds(std::max<int64_t>(*ms, 0)));
  return keys;
}

// `keys` may be null.
absl::StatusOr<AwsKeys> AskSts(const AwsSettings& settings, const AwsRole& role, HttpFields form, const AwsKeys* keys) {
  form["Version"] = "2011-06-15";
  form["RoleArn"] = role.arn;
  form["RoleSessionName"] = role.session_name.empty() ? "terrane" : role.session_name;
  form["DurationSeconds"] = role.seconds;
  std::erase_if(form, [](const auto& field) { return field.second.empty(); });
  const std::string region = settings.Region().empty() ? "us-east-1" : settings.Region();
  const std::string endpoint = settings.Endpoint("sts");
  const std::string body = QueryText(form);
  HttpRequest request{
      .method = "POST", .headers = {{"content-type", "application/x-www-form-urlencoded"}}, .body = body};
  TERRANE_ASSIGN_OR_RETURN(request.address,
                           AddressForKeys(endpoint.empty() ? AwsSettings::AmazonEndpoint("sts", region) : endpoint));
  if (keys != nullptr) SignForAws(*keys, region, "sts", std::chrono::system_clock::now(), &request);
  TERRANE_ASSIGN_OR_RETURN(const std::string xml, AskForKeys(HttpClient(settings.HttpOptions()), request));
  return KeysFromFields([&xml](std::string_view name) { return XmlText(xml, name); });
}

}  // namespace

absl::StatusOr<AwsKeys> KeysFromJson(std::string_view json) {
  const absl::StatusOr<std::string> answer = document::DocumentFromJson(json);
  if (!answer.ok()) return InvalidArgument("expected JSON with AccessKeyId and SecretAccessKey");
  return KeysFromFields([&answer](std::string_view name) {
    const auto value = document::FindDirect(*answer, name);
    return std::string(value && value->type() == document::Type::kString ? value->AsString() : "");
  });
}

absl::StatusOr<AwsKeys> AssumeRoleWithToken(const AwsSettings& settings, const AwsRole& role,
                                            const std::string& token_file) {
  TERRANE_ASSIGN_OR_RETURN(const std::string token, ReadToken(token_file));
  return AskSts(settings, role, {{"Action", "AssumeRoleWithWebIdentity"}, {"WebIdentityToken", token}}, nullptr);
}

absl::StatusOr<AwsKeys> AssumeRoleWithKeys(const AwsSettings& settings, const AwsRole& role, const AwsKeys& keys) {
  return AskSts(settings, role, {{"Action", "AssumeRole"}, {"ExternalId", role.external_id}}, &keys);
}

bool HasContainerRole(const AwsSettings& settings) {
  return !settings.Variable(kFullUriVariable).empty() || !settings.Variable(kRelativeUriVariable).empty();
}

absl::StatusOr<AwsKeys> KeysOfContainerRole(const AwsSettings& settings) {
  if (!HasContainerRole(settings)) return InvalidArgument(kFullUriVariable, " is not set");
  const std::string path = settings.Variable(kRelativeUriVariable);
  if (!path.empty() && !path.starts_with('/')) return InvalidArgument(kRelativeUriVariable, " must begin with /");
  HttpRequest request;
  TERRANE_ASSIGN_OR_RETURN(request.address,
                           AddressForKeys(path.empty() ? settings.Variable(kFullUriVariable) : kAgentOfEcs + path));
  std::string token = settings.Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  if (const std::string file = settings.Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty()) {
    TERRANE_ASSIGN_OR_RETURN(token, ReadToken(file));
  }
  if (!token.empty()) request.headers["authorization"] = token;
  TERRANE_ASSIGN_OR_RETURN(const std::string json, AskForKeys(HttpClient(OptionsForAgent(settings)), request));
  return KeysFromJson(json);
}

absl::StatusOr<AwsKeys> KeysOfInstanceRole(const AwsSettings& settings) {
  if (absl::EqualsIgnoreCase(settings.Variable("AWS_EC2_METADATA_DISABLED"), "true"))
    return InvalidArgument("AWS_EC2_METADATA_DISABLED forbids asking for it");
  std::string agent = settings.Get("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ec2_metadata_service_endpoint");
  if (agent.empty()) agent = kAgentOfInstances;
  if (agent.ends_with('/')) agent.pop_back();
  const HttpClient http(OptionsForAgent(settings));
  HttpRequest request{.method = "PUT", .headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "60"}}};
  TERRANE_ASSIGN_OR_RETURN(request.address, AddressForKeys(agent + "/latest/api/token"));
  TERRANE_ASSIGN_OR_RETURN(const std::string token, AskForKeys(http, request));
  request = {.headers = {{"x-aws-ec2-metadata-token", token}}};
  TERRANE_ASSIGN_OR_RETURN(request.address, AddressForKeys(agent + "/latest/meta-data/iam/security-credentials/"));
  TERRANE_ASSIGN_OR_RETURN(const std::string names, AskForKeys(http, request));
  request.address.path += EscapeForUrl(names.substr(0, names.find_first_of("\r\n")));
  TERRANE_ASSIGN_OR_RETURN(const std::string json, AskForKeys(http, request));
  return KeysFromJson(json);
}

}  // namespace terrane::archive
