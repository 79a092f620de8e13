#include "metadata/range_text.h"

#include "absl/strings/str_replace.h"
#include "common/base/status.h"
#include "document/shard_key_text.h"
#include "migration/ranges.h"

namespace terrane::metadata {

std::string RangeText(const v1::Collection& collection, const v1::KeyRange& range) {
  const KeyRange plain = migration::FromProto(range);
  const auto pattern = document::ShardKeyPattern::Parse(collection.shard_key());
  return pattern.ok() ? document::RangeText(*pattern, plain) : plain.ToString();
}

std::string KeyText(const v1::Collection& collection, const std::string& key) {
  const auto pattern = document::ShardKeyPattern::Parse(collection.shard_key());
  return pattern.ok() ? document::KeyText(*pattern, key) : "?";
}

std::string WithRangeText(const std::string& text, const v1::Collection& collection, const v1::KeyRange& range) {
  const std::string bytes = migration::FromProto(range).ToString();
  if (text.find(bytes) == std::string::npos) return text;
  return absl::StrReplaceAll(text, {{bytes, RangeText(collection, range)}});
}

absl::Status WithRangeText(const absl::Status& status, const v1::Collection& collection, const v1::KeyRange& range) {
  if (status.ok()) return status;
  absl::Status readable(status.code(), WithRangeText(std::string(MessageOf(status)), collection, range));
  status.ForEachPayload(
      [&readable](absl::string_view url, const absl::Cord& payload) { readable.SetPayload(url, payload); });
  return readable;
}

void WriteRangeText(const v1::Collection& collection, v1::Migration* migration) {
  migration->set_reason(WithRangeText(migration->reason(), collection, migration->range()));
  for (v1::AttemptRecord& attempt : *migration->mutable_attempts()) {
    attempt.set_why(WithRangeText(attempt.why(), collection, migration->range()));
  }
}

}  // namespace terrane::metadata
