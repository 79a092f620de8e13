// What a front end for another protocol can use of a proxy. The proxy owns all of it. Everything is thread-safe.
#pragma once

#include <chrono>
#include <functional>

#include "cluster/access/guard.h"
#include "cluster/routing/route_table.h"
#include "common/base/hybrid_clock.h"
#include "net/frames/loop.h"
#include "proxy/document_handlers.h"
#include "proxy/route/catalog.h"
#include "proxy/route/route_refresher.h"
#include "proxy/server/admin_calls.h"
#include "proxy/transaction/transactions.h"

namespace terrane::frames {
class Clients;
}

namespace terrane::proxy {

class ChangeStreams;
class IsolationWatch;
class Questions;

struct Entrance {
  frames::Loops* loops = nullptr;  // requests that begin on these change no threads
  const DocumentHandlers* documents = nullptr;
  Transactions* transactions = nullptr;
  ChangeStreams* changes = nullptr;
  HybridClock* hybrid_clock = nullptr;  // requests to shards carry its time
  Catalog* catalog = nullptr;
  const routing::RouteTable* routes = nullptr;
  RouteRefresher* refresher = nullptr;
  AdminCalls* admin = nullptr;
  access::Guard* guard = nullptr;  // each request must pass it
  IsolationWatch* isolation = nullptr;
  Questions* questions = nullptr;
  const frames::Clients* shard_connections = nullptr;
  bool is_in_node = false;  // so this process may serve a shard too
  std::string region;       // empty: unknown
  std::chrono::milliseconds default_deadline{};
  std::function<void()> interrupt;  // ProxyServer::Interrupt
};

}  // namespace terrane::proxy
