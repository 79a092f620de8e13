#include "storage/archive/s3_keys.h"

#include <cstdio>
#include <cstdlib>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/value.h"

namespace terrane::archive {
namespace {

constexpr char kKeysCommandVariable[] = "TERRANE_S3_KEYS_COMMAND";

absl::StatusOr<S3Keys> KeysFromCommand(const std::string& command) {
  TERRANE_ASSIGN_OR_RETURN(const std::string output, OutputOfKeyCommand(command, kKeysCommandVariable));
  const absl::StatusOr<std::string> answer = document::DocumentFromJson(output);
  const auto text = [&](std::string_view name) {
    const auto value = answer.ok() ? document::FindDirect(*answer, name) : std::nullopt;
    return std::string(value && value->type() == document::Type::kString ? value->AsString() : "");
  };
  S3Keys keys{text("AccessKeyId"), text("SecretAccessKey"), text("SessionToken")};
  if (keys.id.empty() || keys.secret.empty())
    return InvalidArgument(kKeysCommandVariable, " must print JSON with AccessKeyId and SecretAccessKey");
  return keys;
}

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

std::string S3Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::StatusOr<std::unique_ptr<S3KeySource>> S3KeySource::FromEnvironment() {
  auto source = std::make_unique<S3KeySource>(
      S3Keys{S3Variable("AWS_ACCESS_KEY_ID"), S3Variable("AWS_SECRET_ACCESS_KEY"), S3Variable("AWS_SESSION_TOKEN")});
  source->command_ = S3Variable(kKeysCommandVariable);
  TERRANE_RETURN_IF_ERROR(source->Renew(source->Get()).status());
  if (const S3Keys keys = source->Get(); keys.id.empty() || keys.secret.empty())
    return InvalidArgument("S3 needs the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ",
                           kKeysCommandVariable);
  return source;
}

S3Keys S3KeySource::Get() const {
  MutexLock lock(mutex_);
  return keys_;
}

absl::StatusOr<bool> S3KeySource::Renew(const S3Keys& refused) {
  MutexLock lock(mutex_);
  if (!command_.empty() && keys_ == refused) {
    TERRANE_ASSIGN_OR_RETURN(keys_, KeysFromCommand(command_));
  }
  return keys_ != refused;
}

}  // namespace terrane::archive
