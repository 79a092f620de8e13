#include "proxy/route/router.h"

#include <algorithm>
#include <cstring>
#include <numeric>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/filter.h"
#include "document/filter/filter_parts.h"
#include "document/key_encoding.h"
#include "document/search/ranked_filter.h"
#include "document/update/update_request.h"
#include "document/validate.h"
#include "net/rpc/status.h"

namespace terrane::proxy {
namespace {

// This many keys cost a shard about as much as one page of a scan.
constexpr size_t kKeysOfOneCall = 1000;
constexpr std::string_view kEmptyBson("\x05\0\0\0\0", 5);

// Whether the filter consists only of {path: value} for the shard key's paths and _id. Then the shard needs no filter
// besides the keys. This does not hold for hashed keys, because different values can have the same hash.
bool OnlyKeys(std::string_view bson, const document::ShardKeyPattern& pattern) {
  if (const auto hashed = pattern.hashed_field(); hashed && pattern.paths()[*hashed] != "_id") return false;
  size_t fields = 0;
  for (const document::Field& field : document::Fields(bson)) {
    ++fields;
    const bool key = field.name == "_id" || std::ranges::find(pattern.paths(), field.name) != pattern.paths().end();
    if (!key || field.value.type() == document::Type::kDocument) return false;
  }
  const bool id_in_key = std::ranges::find(pattern.paths(), "_id") != pattern.paths().end();
  return fields == pattern.paths().size() + (id_in_key ? 0 : 1);
}

// The value of the most frequent filter, {_id: value}, if that alone says where the document is.
std::optional<document::ValueView> LoneId(std::string_view bson, const document::ShardKeyPattern& pattern) {
  const document::Fields::Iterator first = document::Fields(bson).begin();
  const bool lone = first != std::default_sentinel && first->name == "_id" &&
                    first->element.size() + kEmptyBson.size() == bson.size();
  if (!lone || pattern.paths().size() != 1 || pattern.paths().front() != "_id") return std::nullopt;
  using enum document::Type;
  const document::Type type = first->value.type();
  const bool plain = type == kObjectId || type == kString || type == kInt32 || type == kInt64 || type == kBinary;
  return plain && document::ValidateStructure(bson).ok() ? std::optional(first->value) : std::nullopt;
}

// Builds FilterPlan::range_filters.
std::vector<std::shared_ptr<const std::string>> FiltersOf(const std::vector<KeyRange>& ranges,
                                                          const document::ShardKeyPattern& pattern,
                                                          const document::Filter& filter, std::string_view bson) {
  std::vector<document::FilterPart> parts = document::CutFilter(pattern, filter, bson, kKeysOfOneCall);
  if (parts.empty()) parts.push_back({"", std::string(bson)});
  auto current = std::make_shared<const std::string>(std::move(parts[0].filter));
  std::vector<std::shared_ptr<const std::string>> filters;
  size_t part = 0;
  for (const KeyRange& range : ranges) {
    while (part + 1 < parts.size() && parts[part + 1].from <= range.min) {
      current = std::make_shared<const std::string>(std::move(parts[++part].filter));
    }
    filters.push_back(current);
  }
  return filters;
}

// BSON begins with its own length, so it can be distinguished from JSON.
bool LooksLikeJson(std::string_view bytes) {
  uint32_t length = 0;
  memcpy(&length, bytes.data(), std::min(bytes.size(), sizeof(length)));
  const size_t begin = bytes.find_first_not_of(" \t\r\n");
  return length != bytes.size() && begin != bytes.npos && (bytes[begin] == '{' || bytes[begin] == '[');
}

// Levenshtein distance.
size_t Distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), size_t{0});
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t above = row[j];
      row[j] = std::min({above + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)});
      diagonal = above;
    }
  }
  return row.back();
}

}  // namespace

void FilterPlan::KeepOnly(const KeyRange& keys) {
  const std::vector<KeyRange> all = std::exchange(ranges, {});
  const std::vector<std::shared_ptr<const std::string>> filters = std::exchange(range_filters, {});
  for (size_t i = 0; i < all.size(); ++i) {
    if (!all[i].Overlaps(keys)) continue;
    ranges.push_back(all[i].Intersect(keys));
    if (!filters.empty()) range_filters.push_back(filters[i]);
  }
}

absl::StatusOr<FilterPlan> PlanFilter(const document::ShardKeyPattern& pattern, std::string_view filter,
                                      std::optional<int64_t> now_ms) {
  FilterPlan plan;
  if (filter.empty() || filter == kEmptyBson) {
    plan.ranges.push_back(KeyRange());
    return plan;
  }
  if (const std::optional<document::ValueView> id = LoneId(filter, pattern)) {
    plan.shard_key = pattern.EncodeField(0, *id);
    plan.id = document::EncodeId(*id);
    plan.ranges.push_back({*plan.shard_key, document::PrefixEnd(*plan.shard_key)});
    return plan;
  }
  auto parsed = document::Filter::Parse(filter, now_ms);
  if (!parsed.ok()) return rpc::WithReason(parsed.status(), v1::ErrorDetail::BAD_FILTER);
  if (parsed->has_expressions()) plan.now_ms = now_ms.value_or(0);
  document::Targets targets = pattern.FilterTargets(*parsed);
  plan.shard_key = std::move(targets.shard_key);
  plan.id = std::move(targets.id);
  plan.ranges = std::move(targets.ranges);
  plan.has_expressions = parsed->has_expressions();
  plan.has_near = document::HasNear(*parsed);
  if (!plan.full_key() || !OnlyKeys(filter, pattern)) plan.filter = filter;
  if (plan.ranges.size() > 1) plan.range_filters = FiltersOf(plan.ranges, pattern, *parsed, filter);
  plan.parsed = *std::move(parsed);
  return plan;
}

absl::Status CheckRead(const v1::ReadOptions& read) {
  if (!v1::ReadMode_IsValid(read.mode())) {
    return InvalidArgument("read.mode is ", static_cast<int>(read.mode()),
                           "; expected LINEARIZABLE, LOCAL or FOLLOWER");
  }
  if (read.max_staleness_ms() < 0) {
    return InvalidArgument("read.max_staleness_ms is ", read.max_staleness_ms(), "; it cannot be negative");
  }
  if ((read.whole_commits() || read.after_time() != 0) && read.mode() == v1::FOLLOWER)
    return InvalidArgument("read.whole_commits and read.after_time are not for reads of mode FOLLOWER");
  if (read.or_stale() && (read.whole_commits() || read.after_time() != 0))
    return InvalidArgument("read.whole_commits and read.after_time are not for reads with read.or_stale");
  if (read.or_stale()) return absl::OkStatus();
  if ((read.nearest() || !read.regions().empty() || read.or_leader()) && read.mode() != v1::FOLLOWER)
    return InvalidArgument("read.nearest, read.regions and read.or_leader are for reads of mode FOLLOWER only");
  if (read.max_staleness_ms() > 0 && read.mode() != v1::FOLLOWER) {
    return InvalidArgument("read.max_staleness_ms is for reads of mode FOLLOWER only");
  }
  return absl::OkStatus();
}

absl::Status CheckDurable(v1::Durability durable) {
  if (v1::Durability_IsValid(durable)) return absl::OkStatus();
  return InvalidArgument("durable is ", static_cast<int>(durable), "; expected MAJORITY or LEADER");
}

absl::StatusOr<std::string> ToBson(v1::DocumentFormat format, std::string_view bytes, std::string_view what,
                                   v1::ErrorDetail::Reason reason) {
  absl::Status bad;
  if (format == v1::EXTENDED_JSON) {
    if (bytes.empty()) return std::string();
    const auto mode = reason == v1::ErrorDetail::BAD_DOCUMENT ? document::JsonMode::kDocument
                      : reason == v1::ErrorDetail::BAD_UPDATE ? document::JsonMode::kUpdate
                                                              : document::JsonMode::kQuery;
    auto bson =
        mode == document::JsonMode::kUpdate ? document::UpdateFromJson(bytes) : document::DocumentFromJson(bytes, mode);
    if (bson.ok()) return bson;
    bad = bson.status();
  } else if (format == v1::BSON) {
    if (!LooksLikeJson(bytes)) return std::string(bytes);
    bad = InvalidArgument(
        "this is JSON, and the request says that it holds BSON: set its field format to "
        "EXTENDED_JSON, or send BSON");
  } else {
    bad = InvalidArgument("unknown document format ", static_cast<int>(format));
  }
  return rpc::WithReason(Annotate(bad, what), reason);
}

absl::Status NoSuchCollection(std::string_view name, const std::vector<std::string>& names) {
  std::string hint;
  size_t best = name.size() / 3 + 1;
  for (const std::string& candidate : names) {
    const size_t distance = Distance(name, candidate);
    if (distance <= best && (hint.empty() || distance < best)) {
      best = distance;
      hint = candidate;
    }
    // The same name in another database, or without one.
    const size_t dot = candidate.find('.');
    if (hint.empty() && dot != std::string::npos && candidate.substr(dot + 1) == name) hint = candidate;
  }
  absl::Status status = hint.empty() ? NotFound("there is no collection '", name, "'; create it first")
                                     : NotFound("there is no collection '", name, "'; did you mean '", hint, "'?");
  return rpc::WithReason(std::move(status), v1::ErrorDetail::NO_SUCH_COLLECTION);
}

}  // namespace terrane::proxy
