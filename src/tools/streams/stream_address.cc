#include "tools/streams/stream_address.h"

#include "common/base/status.h"
#include "document/utf8.h"
#include "re2/re2.h"

namespace terrane::tools {
namespace {

constexpr std::string_view kKafkaScheme = "kafka://";

absl::StatusOr<StreamAddress> ParseKafkaAddress(std::string_view rest) {
  if (rest.find_first_of("@?") != std::string_view::npos)
    return InvalidArgument("--to: kafka:// takes no user, password or options; put them into --kafka-settings FILE");
  const size_t slash = rest.find('/');
  StreamAddress address;
  address.brokers = rest.substr(0, slash);
  if (slash != std::string_view::npos) address.topic = rest.substr(slash + 1);
  if (!RE2::FullMatch(address.brokers + ",", R"((([\w.-]+|\[[0-9a-fA-F:.]+\])(:\d{1,5})?,)+)") || address.topic.empty())
    return InvalidArgument("--to: expected kafka://HOST:PORT/TOPIC, with commas between several brokers");
  if (!RE2::FullMatch(address.topic, R"([\w.-]{1,249})") || address.topic == "." || address.topic == "..")
    return InvalidArgument("--to: expected a topic of up to 249 letters, digits, '.', '_' and '-'");
  return address;
}

}  // namespace

std::string StreamAddress::Text() const {
  return IsKafka() ? StrCat(kKafkaScheme, brokers, "/", topic) : file.native();
}

absl::StatusOr<StreamAddress> ParseStreamAddress(std::string_view text, const std::filesystem::path& directory) {
  if (text.starts_with(kKafkaScheme)) return ParseKafkaAddress(text.substr(kKafkaScheme.size()));
  if (text == "-") return InvalidArgument("--to: expected a file; terrane watch prints to standard output");
  StreamAddress address;
  address.file = (directory / text).lexically_normal();
  const bool is_url = text.find("://") != std::string_view::npos || text.starts_with("kafka:");
  if (is_url || text.empty() || !address.file.has_filename() || !document::IsUtf8(address.file.native()))
    return InvalidArgument("--to: expected the name of a file in UTF-8, or kafka://HOST:PORT/TOPIC");
  return address;
}

}  // namespace terrane::tools
