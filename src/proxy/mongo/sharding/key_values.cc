#include "proxy/mongo/sharding/key_values.h"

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

Task ReadKeys(Command& command, const ArrayBuilder& stages, const std::function<bool(std::string_view)>& take) {
  TERRANE_CO_ASSIGN_OR_RETURN(const AskedCollation simple, AskedCollation::Parse(Object("locale", "simple").Finish()));
  const std::string pipeline = WithCollation(simple, stages.Finish());
  co_return co_await ReadEach(command, pipeline, take);
}

}  // namespace terrane::mongo
