#include "tools/repeat_command.h"

#include <algorithm>
#include <cctype>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "common/base/hex.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "net/rpc/retry_id_lifetime.h"

namespace terrane::tools {
namespace {

constexpr size_t kSessionBytes = 16;
constexpr size_t kTimeBytes = 6;  // a UUID of version 7 begins with the milliseconds since 1970, big endian

std::string ShellWord(const std::string& word) {
  const auto plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-_./:=@%+,").find(c) != std::string::npos;
  };
  if (!word.empty() && std::all_of(word.begin(), word.end(), plain)) return word;
  return StrCat("'", absl::StrReplaceAll(word, {{"'", "'\\''"}}), "'");
}

}  // namespace

std::string NewRetrySession(WallTime now) {
  std::string session = NewUniqueBytes();
  for (size_t i = 0; i < kTimeBytes; ++i) {
    session[i] = static_cast<char>(static_cast<uint64_t>(now.count()) >> (8 * (kTimeBytes - 1 - i)));
  }
  session[6] = static_cast<char>(0x70 | (session[6] & 0x0f));  // the version
  session[8] = static_cast<char>(0x80 | (session[8] & 0x3f));  // the variant
  return session;
}

std::string ToUuid(std::string_view session) {
  const std::string hex = absl::BytesToHexString(ToAbsl(session));
  return StrCat(hex.substr(0, 8), "-", hex.substr(8, 4), "-", hex.substr(12, 4), "-", hex.substr(16, 4), "-",
                hex.substr(20));
}

absl::StatusOr<std::string> ParseRetrySession(std::string_view uuid, WallTime now) {
  std::string hex(uuid);
  std::erase(hex, '-');
  std::string session = BytesOfHex(hex);
  if (session.size() != kSessionBytes || ToUuid(session) != absl::AsciiStrToLower(ToAbsl(uuid))) {
    return InvalidArgument("\"", uuid, "\" is not a UUID, such as ", ToUuid(std::string(kSessionBytes, '\x5a')));
  }
  if ((session[6] & 0xf0) != 0x70) return session;
  int64_t made_ms = 0;
  for (size_t i = 0; i < kTimeBytes; ++i) made_ms = made_ms << 8 | static_cast<unsigned char>(session[i]);
  const WallTime age = now - WallTime(made_ms);
  if (age <= rpc::kRetryIdProtects) return session;
  return FailedPrecondition("the first attempt was ", FormatMillis(static_cast<double>(age.count())),
                            " ago, and a command can be repeated safely for ", rpc::kRetryIdProtects.count(),
                            " minutes only. Look at the documents to see whether it happened");
}

std::string RepeatCommand(const std::vector<std::string>& words, const std::vector<std::string>& options) {
  std::string command;
  const auto add = [&command](const std::string& word) {
    if (!command.empty()) command += ' ';
    command += ShellWord(word);
  };
  bool added = false;
  const auto add_options = [&] {
    if (!added) std::for_each(options.begin(), options.end(), add);
    added = true;
  };
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (!added && word == "--") add_options();  // the words after -- are not options
    if (!added && (word == "--retry-id" || word == "--resume")) {
      ++i;  // skip its value
    } else if (added || !(word == "--first-use" || word.starts_with("--retry-id=") || word.starts_with("--resume="))) {
      add(word);
    }
  }
  add_options();
  return command;
}

}  // namespace terrane::tools
