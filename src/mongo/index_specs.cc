#include "mongo/index_specs.h"

#include "mongo/admin.h"

namespace terrane::mongo {

v1::Index IdIndex() {
  v1::Index index;
  index.set_name("_id_");
  index.set_key(Object("_id", 1).Finish());
  index.set_state(v1::Index::READY);
  return index;
}

bool IsIdIndex(const v1::Index& index) {
  return SameKey(SpecOf(index), SpecOf(IdIndex()));
}

bool SameKey(std::string_view a, std::string_view b) {
  return document::Equal(ValueView(Type::kDocument, a), ValueView(Type::kDocument, b));
}

absl::StatusOr<v1::Index> ReadSpec(std::string_view spec, bool ignore_unknown_options) {
  Arguments fields("createIndexes.indexes", spec);
  fields.Require("key");
  Builder key;
  for (const Field& part : Fields(fields.Document("key"))) {
    if (part.value.type() == Type::kString) {
      return Error(Code::kNotImplemented, "indexes of type '", part.value.AsString(), "' are not supported (field '",
                   part.name, "')");
    }
    if (part.name.ends_with("$**")) return Error(Code::kNotImplemented, "wildcard indexes are not supported");
    const int sign = part.value.IsNumber() ? document::Compare(part.value, Value::Int32(0)) : 0;
    if (sign == 0) return Error(Code::kCannotCreateIndex, "index field '", part.name, "' must be 1 or -1");
    key.Append(part.name, sign > 0 ? 1 : -1);
  }
  v1::Index index;
  index.set_key(key.Finish());
  index.set_name(std::string(fields.Text("name")));
  index.set_unique(fields.Flag("unique"));
  index.set_sparse(fields.Flag("sparse"));
  index.set_hidden(fields.Flag("hidden"));
  index.set_filter(std::string(fields.Document("partialFilterExpression")));
  if (const auto seconds = fields.Count("expireAfterSeconds")) index.set_expire_after_seconds(*seconds);
  if (const auto seconds = FindDirect(spec, "expireAfterSeconds"); seconds && seconds->type() == Type::kNull)
    fields.Fail(Error(Code::kCannotCreateIndex, "expireAfterSeconds must be a number, not null"));
  fields.Ignore({"v", "ns", "background", "dropDups", "storageEngine"});
  fields.Refuse({"wildcardProjection", "prepareUnique"});
  fields.RefuseCollation();
  TERRANE_RETURN_IF_ERROR(ignore_unknown_options ? fields.status() : fields.Finish());
  if (index.key() == IdIndex().key()) {
    if (!index.has_expire_after_seconds() && !index.unique()) return IdIndex();
    return Error(Code::kCannotCreateIndex, "the options unique and expireAfterSeconds are not valid for an _id index");
  }
  if (index.name() == "*") return Error(Code::kCannotCreateIndex, "the index name '*' is not valid");
  return index;
}

std::string SpecOf(const v1::Index& index) {
  Builder spec = Object("v", 2).AppendDocument("key", index.key()).Append("name", index.name());
  if (index.unique()) spec.Append("unique", true);
  if (index.sparse()) spec.Append("sparse", true);
  if (index.hidden()) spec.Append("hidden", true);
  if (!index.filter().empty()) spec.AppendDocument("partialFilterExpression", index.filter());
  if (index.has_expire_after_seconds()) spec.Append("expireAfterSeconds", Narrow(index.expire_after_seconds()));
  return spec.Finish();
}

Task FetchIndexes(Command& command, std::vector<v1::Index>* indexes) {
  v1::ListIndexesRequest request;
  v1::ListIndexesResponse response;
  request.set_collection(command.collection);
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, &response));
  indexes->assign(1, IdIndex());
  for (const v1::IndexInfo& info : response.indexes()) {
    if (!IsIdIndex(info.index())) indexes->push_back(info.index());
  }
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
