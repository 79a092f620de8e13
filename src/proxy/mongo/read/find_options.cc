#include "proxy/mongo/read/find_options.h"

#include <algorithm>

#include "cluster/routing/range_proto.h"
#include "common/limits/feature_level.h"
#include "document/search/ranked_filter.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/index_specs.h"
#include "proxy/mongo/sharding/key_index.h"
#include "proxy/mongo/sharding/layout.h"
#include "proxy/read/find_stream.h"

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

// The shards know no index by the name of the shard key.
void ResolveNameOfShardKey(const proxy::OpenCollection& collection, v1::FindRequest* find) {
  if (collection.definitions != nullptr &&
      std::ranges::count(*collection.definitions, find->hint(), &v1::Index::name) > 0)
    return;
  std::string key = KeyPrefixNamed(collection.pattern.spec(), find->hint());
  if (key.empty()) return;
  find->clear_hint();
  find->mutable_search()->clear_hint_name();
  find->mutable_search()->set_hint_key(std::move(key));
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

Task OpenForHint(Command& command, v1::FindRequest* find) {
  v1::SearchOptions& search = *find->mutable_search();
  const bool has_bounds = !search.min().empty() || !search.max().empty();
  if (find->hint().empty() && (search.hint_key().empty() || !has_bounds)) co_return absl::OkStatus();
  std::shared_ptr<const proxy::OpenCollection> collection;
  const absl::Status status = co_await Open(command, IfMissing::kFail, &collection);
  if (!status.ok()) co_return IsMissingCollection(status) ? absl::OkStatus() : status;
  if (collection->looks_unsharded()) co_return absl::OkStatus();
  ResolveNameOfShardKey(*collection, find);
  if (!has_bounds || search.hint_key().empty() || !SameKey(collection->pattern.spec(), search.hint_key()))
    co_return absl::OkStatus();
  TERRANE_CO_ASSIGN_OR_RETURN(const KeyRange keys, ReadKeyRange(collection->pattern, search.min(), search.max()));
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
