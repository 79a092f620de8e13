#include "tools/streams/stream_message.h"

#include <algorithm>
#include <array>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/validate.h"

namespace terrane::tools {
namespace {

constexpr std::string_view kBeforeTokenOfLine = R"({"_id": {"_data": ")";
constexpr std::array<std::string_view, 4> kEventsWithoutDocument = {"drop", "rename", "dropDatabase", "invalidate"};
constexpr std::array<std::string_view, 6> kFieldsOfShortEvent = {"_id", "operationType", "clusterTime", "wallTime",
                                                                 "ns",  "documentKey"};

bool IsAboutNoDocument(std::string_view event) {
  const std::optional<document::ValueView> type = document::FindDirect(event, "operationType");
  return type && type->type() == document::Type::kString &&
         std::find(kEventsWithoutDocument.begin(), kEventsWithoutDocument.end(), type->AsString()) !=
             kEventsWithoutDocument.end();
}

std::string ShortEventOf(std::string_view event) {
  document::Builder shortened;
  for (const std::string_view name : kFieldsOfShortEvent) {
    if (const auto value = document::FindDirect(event, name)) shortened.Append(name, *value);
  }
  return shortened.Append("tooLarge", true).Finish();
}

std::string WithTokenFirst(std::string_view event) {
  document::Builder ordered;
  for (const bool is_token : {true, false}) {
    for (const document::Field& field : document::Fields(event)) {
      if ((field.name == "_id") == is_token) ordered.AppendElement(field.element);
    }
  }
  return ordered.Finish();
}

// JSON loses bytes that are not UTF-8. Two documents must not get one key, because Kafka may keep only its last message.
document::Value DistinctKey(document::ValueView key) {
  if (key.type() != document::Type::kDocument || document::HasOnlyUtf8(key)) return document::Value(key);
  document::Builder exact;
  for (const document::Field& field : document::Fields(key.AsDocument())) exact.AppendElement(field.element);
  return document::Value::Document(exact.Append("bson", document::Value::Binary(key.bytes())).Finish());
}

}  // namespace

std::string LineOfEvent(std::string_view event, bool canonical) {
  std::string ordered;
  if (document::Fields(event).begin()->name != "_id") {
    ordered = WithTokenFirst(event);
    event = ordered;
  }
  return canonical ? document::ToCanonicalJson(event) : document::ToRelaxedJson(event);
}

std::string_view TokenOfLine(std::string_view head) {
  if (!head.starts_with(kBeforeTokenOfLine)) return "";
  head.remove_prefix(kBeforeTokenOfLine.size());
  const size_t end = head.find_first_not_of("0123456789abcdef");
  return end != std::string_view::npos && head[end] == '"' ? head.substr(0, end) : "";
}

bool IsBeginningOfEventLine(std::string_view head) {
  head = head.substr(0, head.find_last_not_of('\0') + 1);
  return head.starts_with(kBeforeTokenOfLine) || kBeforeTokenOfLine.starts_with(head);
}

absl::StatusOr<KafkaMessage> MessageOfEvent(std::string_view event, bool canonical, size_t most_bytes,
                                            bool key_with_collection) {
  KafkaMessage message;
  message.is_for_all_partitions = IsAboutNoDocument(event);
  const auto key = document::FindDirect(event, message.is_for_all_partitions ? "_id" : "documentKey");
  if (!key) return FailedPrecondition("--pipeline: for Kafka, events must keep documentKey and operationType");
  // The key is always relaxed, so that --canonical does not send a document to another partition.
  const document::Value distinct = DistinctKey(*key);
  message.key = document::ToRelaxedJson(distinct.view());
  if (key_with_collection && !message.is_for_all_partitions) {
    const auto collection = document::FindDirect(event, "ns");
    if (!collection) return FailedPrecondition("--pipeline: for --key-with-collection, events must keep ns");
    message.key =
        document::ToRelaxedJson(document::Builder().Append("ns", *collection).Append("documentKey", distinct).Finish());
  }
  message.value = LineOfEvent(event, canonical);
  message.is_shortened = message.key.size() + message.value.size() > most_bytes;
  if (message.is_shortened) message.value = LineOfEvent(ShortEventOf(event), canonical);
  return message;
}

}  // namespace terrane::tools
