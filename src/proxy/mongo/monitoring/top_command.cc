// top: the time that this proxy's commands have spent on each collection.
#include <algorithm>

#include "proxy/mongo/admin.h"
#include "proxy/mongo/commands.h"

namespace terrane::mongo {
namespace {

// Terrane has no such locks. mongotop shows these two fields as the time for reading and for writing.
std::string EntryOfTop(const Usage::Times& times) {
  const auto shown = [](Usage::Time time) { return Object("time", time.micros).Append("count", time.count); };
  const auto of_kind = [&](Kind kind) { return shown(times.by_kind[static_cast<size_t>(kind)]); };
  return Object("total", shown(times.total))
      .Append("readLock", shown({times.total.count - times.writing.count, times.total.micros - times.writing.micros}))
      .Append("writeLock", shown(times.writing))
      .Append("queries", of_kind(Kind::kQuery))
      .Append("getmore", of_kind(Kind::kGetMore))
      .Append("insert", of_kind(Kind::kInsert))
      .Append("update", of_kind(Kind::kUpdate))
      .Append("remove", of_kind(Kind::kDelete))
      .Append("commands", of_kind(Kind::kCommand))
      .Finish();
}

// If not all collections fit into an answer, it has the busiest ones.
void AppendTop(Shared& shared, Builder* reply) {
  constexpr size_t kMostBytes = size_t{15} << 20;
  std::vector<Usage::Times> all = shared.usage.TimesOfCollections();
  std::ranges::sort(all, std::greater(), [](const Usage::Times& times) { return times.total.micros; });
  const auto map = shared.proxy.routes->Get();
  Builder totals = Object("note", "all times in microseconds");
  size_t bytes = 0;
  for (const Usage::Times& times : all) {
    const routing::CollectionRoutes* const routes = map->FindCollection(CollectionId(times.collection));
    if (routes == nullptr || routes->name.find('\0') != std::string::npos) continue;
    const std::string entry = EntryOfTop(times);
    bytes += routes->name.size() + entry.size();
    if (bytes > kMostBytes) break;
    totals.AppendDocument(routes->name, entry);
  }
  reply->Append("totals", totals);
  if (bytes > kMostBytes) reply->Append("truncated", true);
}

}  // namespace

Task Top(Command& command) {
  const std::function<absl::Status()> report = [&command] {
    AppendTop(command.shared, &command.reply);
    return absl::OkStatus();
  };
  co_return co_await command.OnWorker(report);
}

}  // namespace terrane::mongo
