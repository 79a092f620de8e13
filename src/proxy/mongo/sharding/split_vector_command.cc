// splitVector, with which parallel readers divide a collection. It changes nothing.
#include <algorithm>

#include "document/key_encoding.h"
#include "proxy/mongo/admin.h"
#include "proxy/mongo/catalog/sizes.h"
#include "proxy/mongo/commands.h"
#include "proxy/mongo/sharding/key_values.h"
#include "proxy/mongo/sharding/layout.h"

namespace terrane::mongo {
namespace {

// Takes the keys in their order. A new part begins after `per_part` of them, but never among equal ones.
struct SplitKeyChooser {
  // Returns whether it wants more.
  bool Take(std::string_view values) {
    constexpr size_t kMostBytes = size_t{15} << 20;
    std::string key;
    for (const Field& field : Fields(values)) document::AppendKey(field.value, &key);
    if (!range.Contains(key)) return key < range.min;
    if (last.empty()) last = key;
    if (++in_part <= per_part || key == last) return true;
    const std::string named = NamedValues(pattern, values).Finish();
    bytes += named.size() + sizeof("1000000") + 1;
    overflows = bytes > kMostBytes;
    chosen.AddDocument(named);
    last = std::move(key);
    in_part = 0;
    return chosen.size() != most && !overflows;
  }

  document::ShardKeyPattern pattern;
  KeyRange range;
  int64_t per_part = INT64_MAX;
  int64_t most = 0;  // 0: any number
  int64_t in_part = 0;
  std::string last;
  ArrayBuilder chosen;
  size_t bytes = 0;
  bool overflows = false;
};

ArrayBuilder StagesOfSortedKeys(const document::ShardKeyPattern& pattern, std::string_view min) {
  ArrayBuilder stages;
  // Unlike a filter, an expression compares values of all types. But it puts a missing field before null.
  if (const Field first = FirstField(min); document::Compare(first.value, ValueView()) > 0) {
    const ArrayBuilder operands = ArrayBuilder().Add(StrCat("$", first.name)).Add(Object("$literal", first.value));
    stages.Add(Object("$match", Object("$expr", Object("$gte", operands))));
  }
  return stages.Add(Builder().AppendDocument("$sort", pattern.spec()))
      .Add(Object("$replaceWith", ValuesOfKey(pattern)));
}

}  // namespace

Task SplitVector(Command& command) {
  Arguments& arguments = command.arguments;
  ReadFullName(command);
  const std::string_view key = arguments.Document("keyPattern"), min = arguments.Document("min"),
                         max = arguments.Document("max");
  const bool halves = arguments.Flag("force");
  const int64_t mebibytes = std::min<int64_t>(arguments.Count("maxChunkSize").value_or(0), INT32_MAX);
  const int64_t chunk_bytes = arguments.Count("maxChunkSizeBytes").value_or(mebibytes * kBytesOfMebibyte);
  const int64_t chunk_documents = arguments.Count("maxChunkObjects").value_or(0);
  SplitKeyChooser chooser;
  chooser.most = arguments.Count("maxSplitPoints").value_or(0);
  TERRANE_CO_RETURN_IF_ERROR(arguments.Finish());
  if (key.empty() || (chunk_bytes == 0 && !halves))
    co_return Error(Code::kInvalidOptions,
                    "splitVector needs keyPattern, and maxChunkSize, maxChunkSizeBytes or force");
  TERRANE_CO_ASSIGN_OR_RETURN(chooser.pattern, document::ShardKeyPattern::Parse(key));
  if (chooser.pattern.hashed_field())
    co_return Error(Code::kNotImplemented, "a hashed keyPattern is not supported; config.chunks has ranges of hashes");
  TERRANE_CO_ASSIGN_OR_RETURN(chooser.range, ReadKeyRange(chooser.pattern, min, max));
  CollectionSizes sizes;
  TERRANE_CO_RETURN_IF_ERROR(co_await MeasureCollection(command, &sizes));
  if (!MaySeeValues(command, chooser.pattern)) TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes(command));
  if (!MaySeeValues(command, chooser.pattern))
    TERRANE_CO_RETURN_IF_ERROR(command.Require(access::Need::On(command.collection, access::action::kFind)));
  const ArrayBuilder stages = StagesOfSortedKeys(chooser.pattern, min);
  const std::function<bool(std::string_view)> take = [&chooser](std::string_view values) {
    return chooser.Take(values);
  };
  if (halves) {
    TERRANE_CO_RETURN_IF_ERROR(co_await ReadKeys(command, stages, take));  // only counts
    chooser.per_part = std::exchange(chooser.in_part, 0) / 2;
    chooser.most = 1;
  } else {
    chooser.per_part = chunk_bytes / (2 * std::max<int64_t>(sizes.total.Average(), 1));  // half full, as in MongoDB
    if (chunk_documents > 0) chooser.per_part = std::min(chooser.per_part, chunk_documents);
  }
  if (halves || sizes.total.bytes >= chunk_bytes) TERRANE_CO_RETURN_IF_ERROR(co_await ReadKeys(command, stages, take));
  if (chooser.overflows)
    co_return Error(Code::kBsonObjectTooLarge, "the split keys do not fit into an answer; raise maxChunkSize");
  command.reply.Append("splitKeys", chooser.chosen);
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
