#include "tools/importer/comparison.h"

#include <xxhash.h>

#include <algorithm>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/key_encoding.h"
#include "document/object_id.h"
#include "document/validate.h"

namespace terrane::tools {
namespace {

constexpr int64_t kNeverExpires = std::numeric_limits<int64_t>::max();

// The earliest date at a dotted path, also through arrays.
int64_t EarliestDate(document::ValueView value, std::string_view path) {
  if (value.type() == document::Type::kArray) {
    int64_t earliest = kNeverExpires;
    for (const document::Field& element : document::Fields(value.AsDocument())) {
      if (element.value.type() == document::Type::kArray) continue;
      earliest = std::min(earliest, EarliestDate(element.value, path));
    }
    return earliest;
  }
  if (path.empty()) return value.type() == document::Type::kDate ? value.AsDateMs() : kNeverExpires;
  if (value.type() != document::Type::kDocument) return kNeverExpires;
  const size_t dot = path.find('.');
  const std::optional<document::ValueView> inner = document::FindDirect(value.AsDocument(), path.substr(0, dot));
  return inner ? EarliestDate(*inner, dot == std::string_view::npos ? "" : path.substr(dot + 1)) : kNeverExpires;
}

uint64_t ComparedDigest(std::string_view bson) {
  const std::string stored = document::WithId(bson);
  return XXH3_64bits(stored.data(), stored.size());
}

}  // namespace

Comparison::Comparison(const document::ShardKeyPattern& shard_key, const std::vector<v1::Index>& indexes,
                       TallyTable table)
    : paths_(shard_key.paths()), table_(std::move(table)) {
  std::erase(paths_, "_id");
  paths_.insert(paths_.begin(), "_id");
  for (const v1::Index& index : indexes) {
    if (!index.has_expire_after_seconds()) continue;
    const absl::StatusOr<document::Filter> filter =
        index.filter().empty() ? document::Filter() : document::Filter::Parse(index.filter());
    if (!filter.ok()) continue;
    const int64_t seconds = std::clamp<int64_t>(index.expire_after_seconds(), 0, kNeverExpires / 1000);
    expiries_.push_back({std::string(document::Fields(index.key()).begin()->name), seconds * 1000, *filter});
  }
}

absl::Status Comparison::AddSource(std::string_view bson) {
  const bool valid = document::ValidateStructure(bson).ok();
  return table_.Add(KeyOf(bson), valid ? Tally{1, ComparedDigest(bson), ExpiresAt(bson)} : Tally{1, 0, kNeverExpires});
}

absl::Status Comparison::AddTarget(std::string_view bson) {
  return table_.Add(KeyOf(bson), {-1, -ComparedDigest(bson), ExpiresAt(bson)});
}

absl::Status Comparison::Finish(int64_t now_ms, const Visitor& visit) {
  return table_.Finish([&](std::string_view encoded, const Tally& tally) -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(const document::Value key, document::DecodeKey(&encoded));
    Difference difference = tally.surplus > 0 ? Difference::kMissing : Difference::kExtra;
    if (tally.expires_ms <= now_ms) difference = Difference::kExpired;
    if (tally.surplus == 0) difference = Difference::kDifferent;
    return visit(difference, key.view().AsDocument());
  });
}

std::string Comparison::KeyOf(std::string_view bson) const {
  document::Builder fields;
  for (const std::string& path : paths_) {
    if (const auto value = document::FindField(bson, path)) fields.Append(path, *value);
  }
  std::string key = fields.Finish();
  if (!document::ValidateStructure(key).ok()) {
    key = document::Builder().Append("invalid_bson", document::Value::Binary(key)).Finish();
  }
  return document::EncodeKey({document::Type::kDocument, key});
}

int64_t Comparison::ExpiresAt(std::string_view bson) const {
  int64_t earliest = kNeverExpires;
  for (const Expiry& expiry : expiries_) {
    const int64_t date = EarliestDate({document::Type::kDocument, bson}, expiry.path);
    if (date < kNeverExpires - expiry.after_ms && expiry.filter.Matches(bson)) {
      earliest = std::min(earliest, date + expiry.after_ms);
    }
  }
  return earliest;
}

}  // namespace terrane::tools
