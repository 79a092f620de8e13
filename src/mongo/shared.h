// What all connections of a gateway share. Everything is thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <string>

#include "common/budget.h"
#include "common/executor.h"
#include "common/machine_cores.h"
#include "common/machine_memory.h"
#include "common/timer.h"
#include "document/object_id.h"
#include "mongo/monitoring/profiler.h"
#include "mongo/read/cursors.h"
#include "mongo/server/topology.h"
#include "mongo/session/sessions.h"
#include "mongo/task.h"
#include "proxy/server/entrance.h"

namespace terrane::mongo {

class Command;

// What a command does, as serverStatus counts it.
enum class Kind { kInsert, kQuery, kUpdate, kDelete, kGetMore, kCommand };
inline constexpr std::array<std::string_view, 6> kKindNames = {"insert", "query",   "update",
                                                               "delete", "getmore", "command"};

// The other end of a connection.
struct Peer {
  int32_t id = 0;
  std::string address;
  frames::Origin origin;  // set with the first message
  // The login that is under way.
  struct Login {
    std::string conversation;  // of access::Logins
    bool skips_empty_exchange = false;
    std::optional<frames::Origin::Proof> proof;  // set: only the empty exchange is missing
  };
  std::optional<Login> login;
  bool introduced = false;          // it has described itself in a hello
  std::optional<int64_t> streamed;  // the counter of the topology in the last answer of its stream of hellos
  std::string application;          // written under Shared::peers_mutex
};

struct Shared {
  proxy::Entrance proxy;
  std::string address;  // on which the gateway listens
  std::string version;  // this one and the next: of Terrane
  std::string commit;
  std::function<Task(Command&)> run;
  int64_t max_connections = 0;
  const std::string service_id = document::GenerateObjectId();
  const MonotonicTime started = Clock::System()->Now();

  Budget request_memory{ScaledBudget(int64_t{512} << 20, 2 * kLeastMessageBudget)};  // for large requests
  // For batches that are being filled, and answers that wait for their client.
  Budget answer_memory{ScaledBudget(int64_t{512} << 20, kLeastMessageBudget)};
  Budget cursor_memory{ScaledBudget(int64_t{1} << 30, kLeastMessageBudget)};
  CallCounter statements{""};  // that fill cursors
  Cursors cursors;
  Sessions sessions;
  Profiler profiler;
  Topology topology;
  Timer timer;
  Executor workers{"mongo", ThreadsForBackground()};  // for calls to the metadata service

  std::atomic<bool> changes_zones{false};  // such commands read and then write, so they take turns

  std::mutex peers_mutex;
  std::set<const Peer*> peers;
  std::atomic<int32_t> connections_made{0};
  std::array<std::atomic<int64_t>, kKindNames.size()> commands{};
  std::atomic<int64_t> bytes_in{0};
  std::atomic<int64_t> bytes_out{0};
};

}  // namespace terrane::mongo
