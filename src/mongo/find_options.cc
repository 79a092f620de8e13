#include "mongo/find_options.h"

#include "common/feature_level.h"
#include "document/search/ranked_filter.h"
#include "mongo/admin.h"
#include "mongo/chunk_bounds.h"
#include "proxy/read/find_stream.h"
#include "routing/range_proto.h"

namespace terrane::mongo {
namespace {

// The value of {$natural: 1 or -1}; 0 for everything else.
int64_t NaturalDirection(std::optional<ValueView> order) {
  if (!order || order->type() != Type::kDocument) return 0;
  const Field first = FirstField(order->AsDocument());
  return first.name == "$natural" ? first.value.ToInt64().value_or(0) : 0;
}

void ReadBounds(const Command& command, Arguments& arguments, v1::SearchOptions* search) {
  const auto read = [&arguments](std::string_view name) {
    const std::string_view bound = arguments.Document(name);
    return std::string(bound == kEmptyDocument ? "" : bound);
  };
  search->set_min(read("min"));
  search->set_max(read("max"));
  if (search->min().empty() && search->max().empty()) return;
  if (!proxy::HintsOrder(*search))
    arguments.Fail(Error(Code::kBadValue, "min and max need a hint that names their index"));
  // Older shards would ignore them.
  if (command.shared.proxy.routes->Get()->feature_level() < kVersion02Level)
    arguments.Fail(Error(Code::kNotImplemented, "min and max need `terrane upgrade finish`"));
}

bool IsShardKey(const document::ShardKeyPattern& pattern, std::string_view key) {
  size_t fields = 0;
  for (const Field& field : Fields(key)) {
    const Value kind = fields == 0 && pattern.hashed() ? Value::String("hashed") : Value::Int32(1);
    if (fields == pattern.paths().size() || field.name != pattern.paths()[fields++] ||
        !document::Equal(field.value, kind))
      return false;
  }
  return fields == pattern.paths().size();
}

}  // namespace

std::string ReadSort(Arguments& arguments) {
  const std::string_view sort = arguments.Document("sort");
  if (sort.empty()) return SortOfHint(arguments);
  const int64_t natural = NaturalDirection(arguments.Any("sort"));
  if (natural < 0) return Object(document::kInsertionField, -1).Finish();
  return natural > 0 ? std::string() : std::string(sort);
}

std::string SortOfHint(Arguments& arguments) {
  return NaturalDirection(arguments.Any("hint")) < 0 ? Object(document::kInsertionField, -1).Finish() : std::string();
}

v1::SearchOptions ReadHint(Arguments& arguments) {
  v1::SearchOptions options;
  options.set_of_driver(true);
  const ValueView hint = arguments.Any("hint").value_or(ValueView());
  if (hint.type() == Type::kString) options.set_hint_name(std::string(hint.AsString()));
  if (hint.type() != Type::kDocument || hint.AsDocument() == kEmptyDocument) return options;
  if (NaturalDirection(hint) != 0) {
    options.set_hint_name("$natural");
  } else if (document::Equal(hint, Value::Document(Object("_id", 1).Finish()))) {
    options.set_hint_name("_id_");
  } else {
    options.set_hint_key(std::string(hint.AsDocument()));
  }
  return options;
}

v1::SearchOptions ReadSearchOptions(const Command& command, Arguments& arguments) {
  v1::SearchOptions options = ReadHint(arguments);
  options.set_in_index_order(command.FollowsMongoDb());
  return options;
}

void ReadFindOptions(const Command& command, Arguments& arguments, v1::FindRequest* find) {
  find->set_sort(ReadSort(arguments));
  *find->mutable_search() = ReadSearchOptions(command, arguments);
  ReadBounds(command, arguments, find->mutable_search());
  find->mutable_search()->set_without_disk(!MayUseDisk(arguments));
  if (arguments.Any("hint").value_or(ValueView()).type() != Type::kDocument && arguments.Text("hint") != "_id_")
    find->set_hint(find->search().hint_name());
  find->set_skip(arguments.Count("skip").value_or(0));
  find->set_limit(arguments.Count("limit").value_or(0));
}

Task OpenForBounds(Command& command, v1::FindRequest* find) {
  v1::SearchOptions& search = *find->mutable_search();
  if (search.hint_key().empty() || (search.min().empty() && search.max().empty())) co_return absl::OkStatus();
  std::shared_ptr<const proxy::OpenCollection> collection;
  const absl::Status status = co_await Open(command, IfMissing::kFail, &collection);
  if (!status.ok()) co_return IsMissingCollection(status) ? absl::OkStatus() : status;
  if (collection->unsharded || !IsShardKey(collection->pattern, search.hint_key())) co_return absl::OkStatus();
  KeyRange keys;
  if (!search.min().empty()) {
    TERRANE_CO_ASSIGN_OR_RETURN(keys.min, ReadBound(collection->pattern, search.min()));
  }
  if (!search.max().empty() && FirstField(search.max()).value.type() != Type::kMaxKey) {
    TERRANE_CO_ASSIGN_OR_RETURN(keys.max, ReadBound(collection->pattern, search.max()));
  }
  if (keys.Empty()) co_return Error(Code::kBadValue, "max must come after min in the hinted index");
  routing::ToProto(keys, search.mutable_keys());
  search.clear_min();
  search.clear_max();
  co_return absl::OkStatus();
}

void ReadCountOptions(Arguments& arguments, v1::FindRequest* find) {
  find->set_skip(arguments.Count("skip").value_or(0));
  const int64_t limit = arguments.Any("limit").value_or(ValueView()).ToInt64().value_or(0);  // its sign does not matter
  find->set_limit(limit < 0 ? -std::max(limit, -INT64_MAX) : arguments.Count("limit").value_or(0));
}

bool MayUseDisk(Arguments& arguments) {
  return arguments.Flag("allowDiskUse") || arguments.Any("allowDiskUse").value_or(ValueView()).type() == Type::kNull;
}

void FitNaturalOrder(const Command& command, std::string* sort) {
  if (FirstField(*sort).name == document::kInsertionField && !KnownOptions(command)->has_capped_bytes())
    *sort = Object("_id", -1).Finish();
}

Task OpenForNaturalOrder(Command& command, std::string* sort) {
  if (FirstField(*sort).name != document::kInsertionField) co_return absl::OkStatus();
  std::shared_ptr<const proxy::OpenCollection> collection;
  const absl::Status status = co_await Open(command, IfMissing::kFail, &collection);
  FitNaturalOrder(command, sort);
  co_return IsMissingCollection(status) ? absl::OkStatus() : status;
}

bool SortsByDistance(std::string_view filter) {
  if (filter.find("$near") == filter.npos && filter.find("$geoNear") == filter.npos) return false;
  const absl::StatusOr<document::Filter> parsed = document::Filter::Parse(filter, /*now_ms=*/1);
  // Without memory the words decide, because the statement may get it later.
  return parsed.ok() ? document::HasNear(*parsed) : absl::IsResourceExhausted(parsed.status());
}

}  // namespace terrane::mongo
