#include "proxy/read/by_value.h"

namespace terrane::proxy {

Task<absl::StatusOr<std::optional<v1::ShardGetResponse>>> GetByValue(StatementContext context, NamedValue value,
                                                                     FindPlan plan, v1::ReadOptions read) {
  std::optional<v1::ShardGetResponse> answer;
  Lookup before;
  while (true) {
    TERRANE_CO_ASSIGN_OR_RETURN(Lookup lookup, co_await LookUp(context, value, read));
    if (!lookup.is_known) co_return std::optional<v1::ShardGetResponse>();
    v1::ShardGetResponse& got = answer.emplace();
    // Otherwise another document has taken the value between the two reads.
    if (!lookup.entry || lookup == before) co_return answer;
    FindPlan named{{}, "", plan.projection};
    named.keys.shard_key = lookup.entry->shard_key;
    named.keys.id = lookup.entry->id;
    named.keys.filter = plan.filter;
    named.keys.now_ms = plan.keys.now_ms;
    const auto get = [&](auto then) {
      GetDocument(context, std::move(named), read,
                  [&got, then](const absl::Status& status, v1::ShardGetResponse& response) {
                    got.Swap(&response);
                    then(status);
                  });
    };
    TERRANE_CO_RETURN_IF_ERROR(co_await Callback(get));
    if (got.found()) co_return answer;
    before = std::move(lookup);
  }
}

Task<absl::StatusOr<Lookup>> LookUpFor(StatementContext context, NamedValue value, v1::ReadOptions read) {
  co_return co_await LookUp(context, value, read);
}

}  // namespace terrane::proxy
