// What all connections of a gateway share. Everything is thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <set>
#include <string>

#include "common/base/mutex.h"
#include "common/runtime/budget.h"
#include "common/runtime/executor.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/machine_memory.h"
#include "common/runtime/timer.h"
#include "document/object_id.h"
#include "proxy/mongo/monitoring/counters.h"
#include "proxy/mongo/monitoring/profiler.h"
#include "proxy/mongo/monitoring/usage.h"
#include "proxy/mongo/monitoring/verbosity.h"
#include "proxy/mongo/read/cursors.h"
#include "proxy/mongo/server/topology.h"
#include "proxy/mongo/session/sessions.h"
#include "proxy/mongo/task.h"
#include "proxy/server/entrance.h"
#include "proxy/transaction/transaction.h"

namespace terrane::mongo {

class Command;
class Host;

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
  std::string application;          // like the next one, written by `loop` under Shared::peers_mutex
  std::string description;          // BSON, from its first hello
  const frames::Loop* const loop = frames::Loop::Current();
  Command* command = nullptr;  // the running one; only for that loop
  std::atomic<Doing> doing{Doing::kNothing};
  std::atomic<bool> in_transaction{false};
};

struct Shared {
  proxy::Entrance proxy;
  Host* host = nullptr;  // null: the program is not terrane-mongod
  // Call it when writes are locked. Returns when the files of this process can be copied, which lasts until the last lock is
  // lifted. Blocks. kDeadlineExceeded: a move or an index build still runs at the limit. Null in a process without data.
  std::function<absl::Status(MonotonicTime limit)> let_files_rest;
  std::string address;  // on which the gateway listens
  std::string version;  // this one and the next: of Terrane
  std::string commit;
  std::function<Task(Command&)> run;
  bool has_fail_points = false;  // `run` is that of a test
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
  Counters counters;
  Usage usage;
  Verbosity verbosity;
  Topology topology;
  Timer timer;
  Executor workers{"mongo", ThreadsForBackground()};  // for calls to the metadata service

  // The parameter syncdelay. Each value is met, because a write is on disk before it is acknowledged.
  std::atomic<double> sync_delay{60};
  std::atomic<bool> changes_zones{false};  // such commands read and then write, so they take turns

  Mutex peers_mutex;
  std::set<Peer*> peers ABSL_GUARDED_BY(peers_mutex);
  std::atomic<int32_t> connections_made{0};
};

}  // namespace terrane::mongo
