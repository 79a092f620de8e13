#include <string>
#include <utility>

#include "common/base/status.h"
#include "proxy/read/by_value.h"
#include "proxy/read/read_statements.h"
#include "proxy/route/key_order.h"
#include "proxy/route/router.h"
#include "proxy/within_rights.h"

namespace terrane::proxy {

void RunCount(StatementContext context, const v1::CountRequest& request, v1::CountResponse* response,
              std::function<void(absl::Status)> done) {
  if (absl::Status bad = CheckRead(request.read()); !bad.ok()) return done(bad);
  auto filter = VisibleFilter(context, request.format(), request.filter());
  if (!filter.ok()) return done(filter.status());
  auto plan = PlanFilter(context.collection->pattern, *filter, context.NowMs());
  if (!plan.ok()) return done(plan.status());
  // Send the complete filter even if it names a single document: the shard counts in a range of keys, which may contain
  // others.
  v1::ShardCountRequest count;
  count.set_filter(*std::move(filter));
  count.set_now_ms(plan->now_ms);
  *count.mutable_read() = request.read();
  response->Clear();  // if it runs again
  const std::optional<NamedValue> value =
      ValueToLookUp(context, *plan, v1::SearchOptions::default_instance(), request.read());
  auto walk = [context, keys = *std::move(plan), count = std::move(count), response,
               done = std::move(done)](const absl::StatusOr<Lookup>& lookup) mutable {
    if (!lookup.ok()) return done(lookup.status());
    lookup->Narrow(&keys);
    const auto deadline = [at = context.deadline] { return at; };
    const auto add = [response](v1::ShardCountResponse& page) {
      response->set_count(response->count() + page.count());
    };
    WalkInKeyOrder({context.environment->calls, context.Scope(), deadline}, PiecesOf(keys), kCount, std::move(count),
                   add)
        ->ToEnd(std::move(done));
  };
  if (!value) return walk(Lookup());
  WhenEnded(LookUpFor(std::move(context), *value, request.read()), std::move(walk));
}

}  // namespace terrane::proxy
