#include "backup/backup_secret.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "common/base/status.h"
#include "storage/archive/s3_keys.h"

namespace terrane::tools {
namespace {

constexpr size_t kShortestSecret = 16;
constexpr size_t kLongestSecret = 4096;
constexpr size_t kLongestTextOfSecret = 2 * kLongestSecret;  // with white space

absl::StatusOr<std::string> SecretInText(std::string text, std::string_view option) {
  const bool is_endless = text.size() > kLongestTextOfSecret;
  // Editors and shells add these.
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  absl::StripTrailingAsciiWhitespace(&text);
  if (is_endless || text.size() > kLongestSecret)
    return InvalidArgument(option, ": a key has at most ", kLongestSecret, " bytes");
  if (text.size() >= kShortestSecret) return text;
  return InvalidArgument(option, ": the key has ", text.size(), " bytes, and needs at least ", kShortestSecret,
                         ". To make one: openssl rand -base64 32");
}

}  // namespace

absl::StatusOr<std::string> SecretInFile(const std::string& path, std::string_view option) {
  std::string text(kLongestTextOfSecret + 1, '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(text.data(), std::ssize(text));
  if (!file.is_open() || file.bad()) return InvalidArgument(option, ": cannot read ", path, ": ", std::strerror(errno));
  text.resize(static_cast<size_t>(file.gcount()));
  return SecretInText(std::move(text), option);
}

absl::StatusOr<std::string> SecretOfCommand(const std::string& command, std::string_view option) {
  absl::StatusOr<std::string> output = archive::OutputOfKeyCommand(command, std::string(option));
  if (!output.ok()) return FailedPrecondition(MessageOf(output.status()));
  return SecretInText(*std::move(output), option);
}

}  // namespace terrane::tools
