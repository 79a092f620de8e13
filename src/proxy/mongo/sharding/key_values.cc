#include "proxy/mongo/sharding/key_values.h"

#include <algorithm>

#include "proxy/mongo/collations.h"
#include "proxy/mongo/read/reading.h"

namespace terrane::mongo {

Builder ValuesOfKey(const document::ShardKeyPattern& pattern) {
  Builder values;
  for (size_t i = 0; i < pattern.paths().size(); ++i)
    values.Append(StrCat(i), Object("$ifNull", ArrayBuilder().Add(StrCat("$", pattern.paths()[i])).Add(Value::Null())));
  return values;
}

Builder NamedValues(const document::ShardKeyPattern& pattern, std::string_view values) {
  Builder named;
  for (size_t i = 0; i < pattern.paths().size(); ++i)
    named.Append(pattern.paths()[i], FindDirect(values, StrCat(i)).value_or(ValueView()));
  return named;
}

bool MaySeeValues(const Command& command, const document::ShardKeyPattern& pattern) {
  if (command.account().grants.Allow(access::Need::On(command.collection, access::action::kFind))) return true;
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  // The bounds of a hashed field are hashes. A view has no chunks, and may give any value the name of a key.
  const auto is_in_bounds = [routes](const std::string& path) {
    return FindDirect(routes->shard_key, path).value_or(ValueView()).IsNumber();
  };
  return routes != nullptr && (routes->options == nullptr || !routes->options->has_view_on()) &&
         std::ranges::all_of(pattern.paths(), is_in_bounds);
}

Task ReadKeys(Command& command, const ArrayBuilder& stages, const std::function<bool(std::string_view)>& take) {
  command.NoteAccess(access::Need::On(command.collection, access::action::kFind));
  TERRANE_CO_ASSIGN_OR_RETURN(const AskedCollation simple, AskedCollation::Parse(Object("locale", "simple").Finish()));
  const std::string pipeline = WithCollation(simple, stages.Finish());
  co_return co_await ReadEach(command, pipeline, take);
}

}  // namespace terrane::mongo
