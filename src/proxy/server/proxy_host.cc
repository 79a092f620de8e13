#include "proxy/server/proxy_host.h"

#include <memory>
#include <string_view>

#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {
namespace {

void AllowArrays(const AdminHook& administer, const std::string& collection, std::function<void(absl::Status)> then) {
  const auto call = std::make_shared<std::pair<v1::ConfigureCollectionRequest, v1::ConfigureCollectionResponse>>();
  call->first.set_name(collection);
  call->first.set_allows_arrays(true);
  administer(call->first, &call->second,
             [call, then = std::move(then)](absl::Status status) { then(std::move(status)); });
}

}  // namespace

ProxyHost::ProxyHost(Options options)
    : options_(std::move(options)),
      links_(options_.channels, options_.connections),
      holds_(options_.holds, options_.clock, options_.executor, options_.timer),
      session_(options_.random != nullptr ? NewUniqueBytes(*options_.random) : NewUniqueBytes()) {}

void ProxyHost::Start(RouteRefresher* refresher, frames::PeerFinder* frames) {
  table_.AddListener([this, last = table_.Get()](const std::shared_ptr<const routing::ChunkMap>& map) mutable {
    if (&std::exchange(last, map)->shards() != &map->shards()) {
      links_.Update(*map, [this](const ShardLink* link, std::string_view leader) {
        in_flight_.CancelAtOtherLeaders(link, leader);
      });
    }
    holds_.OnRoutes(*map);
    name_changes_.OnRoutes(map, options_.hybrid != nullptr ? options_.hybrid->Present() : options_.clock->Wall(),
                           table_.name_changes());
  });
  holds_.OnLongHold([refresher] { refresher->RefreshIfIdle(); });
  catalog_ = std::make_unique<Catalog>(&table_, refresher);
  calls_ = {.table = &table_,
            .links = &links_,
            .holds = &holds_,
            .refresher = refresher,
            .clock = options_.clock,
            .timer = options_.timer,
            .in_flight = &in_flight_,
            .frames = frames,
            .retries = {.random = options_.random},
            .on_silence = options_.on_silence,
            .region = options_.region,
            .distance_of = options_.distance_of,
            .default_deadline = options_.default_deadline};
  if (options_.administer) calls_.allow_arrays = std::bind_front(&AllowArrays, options_.administer);
  statements_ = {&calls_,
                 catalog_.get(),
                 &session_,
                 options_.default_deadline,
                 options_.executor,
                 &pipeline_memory_,
                 &name_changes_,
                 options_.spill,
                 options_.administer,
                 &transactions_,
                 options_.hybrid,
                 &match_queues_,
                 recent_holders_.get()};
}

void ProxyHost::Interrupt() {
  holds_.Stop();
  in_flight_.CancelAll();
}

void ProxyHost::Drain() {
  in_flight_.RefuseAbandoned();
  if (in_flight_.abandoned().AwaitNone(std::chrono::seconds(0))) return;
  Interrupt();
  in_flight_.abandoned().AwaitNone(std::chrono::seconds(1));
}

}  // namespace terrane::proxy
