#include "tools/streams/kafka_settings.h"

#include <array>
#include <cstdlib>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

// Kafka counts the headers of a message and of its batch too.
constexpr size_t kHeadersOfKafkaMessage = 200;

struct ProducerSetting {
  const char* name;
  const char* value;  // null: librdkafka's default, or another name of a setting that has a value
  bool is_fixed;
};
constexpr std::array<ProducerSetting, 15> kProducerSettings = {{
    {"client.id", "terrane", false},
    {"compression.type", "gzip", false},       // every client reads it
    {"partitioner", "murmur2_random", false},  // as Java's producer does
    {"enable.idempotence", "true", true},
    // No message may arrive after an earlier one has failed. So none expires, and a failure stops the producer.
    {"enable.gapless.guarantee", "true", true},
    {"message.timeout.ms", "0", true},
    {"delivery.timeout.ms", nullptr, true},
    {"retries", nullptr, true},
    {"message.send.max.retries", nullptr, true},
    {"acks", "all", true},
    {"request.required.acks", nullptr, true},
    {"delivery.report.only.error", nullptr, true},
    {"transactional.id", nullptr, true},
    {"bootstrap.servers", nullptr, true},
    {"metadata.broker.list", nullptr, true},
}};

absl::Status SetForProducer(const KafkaSettings& settings, const std::string& name, const std::string& value) {
  std::array<char, 512> cause{};  // may quote the value
  const auto result =
      Kafka().rd_kafka_conf_set(settings.get(), name.c_str(), value.c_str(), cause.data(), cause.size());
  if (result != RD_KAFKA_CONF_OK && name.starts_with("sasl.oauthbearer.") &&
      std::string_view(cause.data()).find("not supported") != std::string_view::npos)
    return InvalidArgument(name, " needs librdkafka 1.9 or newer, built with libcurl; that of Debian 12 lacks libcurl");
  if (result == RD_KAFKA_CONF_UNKNOWN) return InvalidArgument("librdkafka has no setting of this name");
  if (result != RD_KAFKA_CONF_OK) return InvalidArgument("librdkafka refuses this value of ", name);
  return absl::OkStatus();
}

absl::Status SetLineForProducer(const KafkaSettings& settings, absl::string_view line) {
  const size_t equals = line.find('=');
  if (equals == absl::string_view::npos) return InvalidArgument("expected NAME=VALUE");
  const std::string name(absl::StripAsciiWhitespace(line.substr(0, equals)));
  const std::string value(absl::StripAsciiWhitespace(line.substr(equals + 1)));
  const absl::string_view plain_name = absl::StripPrefix(name, "topic.");  // librdkafka accepts both
  for (const ProducerSetting& setting : kProducerSettings) {
    if (setting.is_fixed && plain_name == setting.name) return InvalidArgument("the stream sets ", name, " itself");
  }
  if (plain_name == "partitioner" && value == "random")
    return InvalidArgument("the partitioner must keep the changes of a document in one partition");
  return SetForProducer(settings, name, value);
}

}  // namespace

absl::StatusOr<KafkaSettings> MakeKafkaSettings(const std::string& brokers, std::string_view text) {
  TERRANE_RETURN_IF_ERROR(Kafka().status);
  KafkaSettings settings(Kafka().rd_kafka_conf_new(), Kafka().rd_kafka_conf_destroy);
  TERRANE_RETURN_IF_ERROR(SetForProducer(settings, "bootstrap.servers", brokers));
  for (const ProducerSetting& setting : kProducerSettings) {
    if (setting.value != nullptr) TERRANE_RETURN_IF_ERROR(SetForProducer(settings, setting.name, setting.value));
  }
  const std::vector<absl::string_view> lines = absl::StrSplit(ToAbsl(text), '\n');
  for (size_t i = 0; i < lines.size(); ++i) {
    const absl::string_view line = absl::StripAsciiWhitespace(lines[i]);
    if (line.empty() || line.front() == '#') continue;
    TERRANE_RETURN_IF_ERROR(Annotate(SetLineForProducer(settings, line), StrCat("--kafka-settings, line ", i + 1)));
  }
  return settings;
}

size_t MostKafkaBytes(const KafkaSettings& settings) {
  std::array<char, 32> digits{};
  size_t size = digits.size();
  Kafka().rd_kafka_conf_get(settings.get(), "message.max.bytes", digits.data(), &size);
  return std::strtoull(digits.data(), nullptr, 10) - kHeadersOfKafkaMessage;  // librdkafka demands at least 1,000
}

std::string LimitsOfKafkaLibrary(int version, std::string_view text) {
  struct Limit {
    std::string_view word;  // in the settings
    int fixed_in;
    std::string_view subject;
  };
  constexpr std::array<Limit, 3> kLimits = {{{"scram-sha", 0x020601, "SCRAM with Kafka 4"},
                                             {"gssapi", 0x020b00, "Kerberos with Kafka 4.0.0"},
                                             {"sasl_", 0x020200, "A broker that demands SASL reauthentication"}}};
  const auto dotted = [](int number) { return StrCat(number >> 16, ".", (number >> 8) & 0xff, ".", number & 0xff); };
  const std::string settings = absl::AsciiStrToLower(ToAbsl(text));
  std::string limits;
  for (const Limit& limit : kLimits) {
    if (version >> 8 >= limit.fixed_in || settings.find(limit.word) == std::string::npos) continue;
    StrAppend(&limits, ". ", limit.subject, " needs librdkafka ", dotted(limit.fixed_in));
  }
  return limits.empty() ? limits : StrCat(limits, ". This machine has ", dotted(version >> 8));
}

}  // namespace terrane::tools
