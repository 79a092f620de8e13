// For the start of terrane-mongod, which decides by the users and settings that come with the routes.
#pragma once

#include <future>
#include <memory>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "proxy/server/entrance.h"

namespace terrane::server::mongod {

// Blocks until the proxy knows what the metadata service knows now.
inline absl::Status AwaitNewestRoutes(const proxy::Entrance& proxy) {
  const auto refreshed = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> routes = refreshed->get_future();
  proxy.refresher->Refresh(Clock::System()->Now() + std::chrono::seconds(30),
                           [refreshed](const absl::Status& status) { refreshed->set_value(status); });
  return Annotate(routes.get(), "cannot read the users and settings");
}

}  // namespace terrane::server::mongod
