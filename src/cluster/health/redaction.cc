#include "cluster/health/redaction.h"

#include <algorithm>
#include <array>
#include <vector>

#include "absl/strings/ascii.h"
#include "common/base/strings.h"

namespace terrane::health {
namespace {

using google::protobuf::FieldDescriptor;
using Names = std::string_view;  // each between two spaces

// Fields of log lines and of messages that hold names, addresses, ids and words of Terrane's own.
constexpr Names kPlainFields =
    " time level component msg address attempt change cluster collection commit copy dir directory endpoint"
    " region regions needed_regions needed_failure_domains failure_domain failure_domains file former free free_there "
    "freed from from_cluster from_group group id leader"
    " leader_endpoint member metadata migration node now operation outcome path position removed_shards replica request"
    " reserve result shard source stage target term to version balancer open ";
// Sentences of Terrane that quote data only in the forms that WithoutValues knows.
constexpr Names kSentenceFields =
    " problems warnings reason why cause held_up lacks_state waiting damage steps waits text ";
// The parts that never see a document, so that their errors are such sentences too.
constexpr Names kBlindComponents = " replication node nodes server http disk common ";

bool IsAmong(std::string_view name, Names names) {
  return names.find(StrCat(" ", name, " ")) != Names::npos;
}

// "[::1]:7420"
bool BeginsWithAddress(std::string_view text) {
  const size_t end = text.find_first_not_of("0123456789abcdef:", 1);
  return end != std::string_view::npos && text.substr(end).starts_with("]:");
}

bool BeginsWithValue(std::string_view text, char before) {
  constexpr size_t kHexKeyDigits = 8;
  if (text.front() == '[') return !BeginsWithAddress(text);
  if (text.front() == '{' || text.front() == '"' || text.front() == '<' || text.starts_with("\\\"")) return true;
  if (absl::ascii_isalnum(static_cast<unsigned char>(before))) return false;
  constexpr std::array<std::string_view, 7> kOpeners = {"'", "_id", "key ", "key:", "keys ", "0x", "hash:"};
  if (std::ranges::any_of(kOpeners, [&](std::string_view opener) { return text.starts_with(opener); })) return true;
  // Encoded keys are written in hex. So are long numbers, which are rarely worth the risk.
  return std::min(text.find_first_not_of("0123456789abcdefABCDEF"), text.size()) >= kHexKeyDigits && before != '/';
}

// The length of the value at the beginning of `text`, with its quotes.
size_t LengthOfValue(std::string_view text) {
  if (!text.starts_with('"')) return std::min(text.find(' '), text.size());
  size_t end = 1;
  while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2 : 1;
  return std::min(end + 1, text.size());
}

std::string RedactLogValue(std::string_view key, std::string_view value, bool blind) {
  const bool is_number = value.find_first_not_of("0123456789.-") == std::string_view::npos;
  const bool is_sentence = key == "status" || key == "step" || key == "what" || IsAmong(key, kSentenceFields);
  const bool from_client = key == "comment" || key == "application" || key == "user" || key == "range";
  if (IsAmong(key, kPlainFields) || value == "true" || value == "false" || (is_number && !is_sentence && !from_client))
    return std::string(value);
  if (!is_sentence) return "?";
  if (value.size() >= 2 && value.starts_with('"')) value = value.substr(1, value.size() - 2);
  if (blind) return StrCat("\"", WithoutValues(value), "\"");
  if (key != "status") return "?";
  if (value == "ok") return "ok";
  const size_t colon = value.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
  return colon != std::string_view::npos && value[colon] == ':' ? StrCat(value.substr(0, colon), ":?") : "?";
}

std::string RedactText(const FieldDescriptor& field, const std::string& text) {
  const bool names_shard = field.full_name() == "terrane.v1.Shard.name";
  const bool names_domain = field.containing_type()->name() == "FailureDomainsEntry";
  if (text.empty() || names_shard || names_domain || IsAmong(field.name(), kPlainFields)) return text;
  return IsAmong(field.name(), kSentenceFields) ? WithoutValues(text) : "?";
}

}  // namespace

std::string WithoutValues(std::string_view sentence) {
  for (size_t i = 0; i < sentence.size(); ++i) {
    if (BeginsWithValue(sentence.substr(i), i == 0 ? ' ' : sentence[i - 1])) return StrCat(sentence.substr(0, i), "?");
  }
  return std::string(sentence);
}

std::string RedactLogLine(std::string_view line) {
  std::string redacted;
  bool blind = false;
  for (size_t equals = line.find('='); equals != std::string_view::npos; equals = line.find('=')) {
    const std::string_view key = line.substr(0, equals);
    const std::string_view value = line.substr(equals + 1, LengthOfValue(line.substr(equals + 1)));
    if (key == "component") blind = IsAmong(value, kBlindComponents);
    StrAppend(&redacted, redacted.empty() ? "" : " ", key, "=", RedactLogValue(key, value, blind));
    line.remove_prefix(std::min(line.size(), key.size() + value.size() + 2));
  }
  return redacted;
}

void Redact(google::protobuf::Message* message) {
  const google::protobuf::Reflection& reflection = *message->GetReflection();
  reflection.MutableUnknownFields(message)->Clear();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(*message, &fields);
  for (const FieldDescriptor* const field : fields) {
    const int size = field->is_repeated() ? reflection.FieldSize(*message, field) : 0;
    if (field->type() == FieldDescriptor::TYPE_BYTES) {
      reflection.ClearField(message, field);
    } else if (field->type() == FieldDescriptor::TYPE_MESSAGE) {
      if (!field->is_repeated()) Redact(reflection.MutableMessage(message, field));
      for (int i = 0; i < size; ++i) Redact(reflection.MutableRepeatedMessage(message, field, i));
    } else if (field->type() == FieldDescriptor::TYPE_STRING) {
      if (!field->is_repeated())
        reflection.SetString(message, field, RedactText(*field, reflection.GetString(*message, field)));
      for (int i = 0; i < size; ++i) {
        reflection.SetRepeatedString(message, field, i,
                                     RedactText(*field, reflection.GetRepeatedString(*message, field, i)));
      }
    }
  }
}

}  // namespace terrane::health
