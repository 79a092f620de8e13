// What `./dev bench --peers` compares: databases that keep the documents of point_documents.h, and bare echoes.
#pragma once

#include <cstdint>
#include <filesystem>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace terrane::bench {

// One client's connection. Calls block until the answer. Not thread-safe.
class Connection {
 public:
  virtual ~Connection() = default;
  virtual absl::Status Read(int64_t id) = 0;
  // Inserts the document; it is durable on return.
  virtual absl::Status Write(int64_t id) = 0;
  // Adds 1 to the field `v` of a document. This one and the next two exist if SystemInfo::transactions says so.
  virtual absl::Status Increment(int64_t /*id*/) { return absl::UnimplementedError("no updates"); }
  // The same for two documents, both or none, in one request.
  virtual absl::Status IncrementAtOnce(int64_t /*first*/, int64_t /*second*/) {
    return absl::UnimplementedError("no batches");
  }
  // The same for each id, one statement at a time, in a transaction with snapshot isolation. Returns the number of tries.
  virtual absl::StatusOr<int> IncrementTogether(const std::vector<int64_t>& /*ids*/) {
    return absl::UnimplementedError("no transactions");
  }
};

enum class SystemKind { kTerrane, kPeer, kEcho };

struct SystemInfo {
  SystemKind kind = SystemKind::kPeer;
  std::string name;                                    // with the version
  std::string settings;                                // in a few words
  int most_clients = std::numeric_limits<int>::max();  // loads with more clients leave it out
  bool transactions = true;
};

// A running system, filled with the documents. The processes end with the object.
class System {
 public:
  virtual ~System() = default;
  virtual const SystemInfo& info() const = 0;
  virtual absl::StatusOr<std::unique_ptr<Connection>> Connect() = 0;
  virtual double CpuSeconds() const = 0;  // that all its processes have used so far
  // Stores the documents of an import file (import_file.h) in a new collection or table of this name, by the system's
  // own means for that. They are durable on return. kUnimplemented: it has no means of its own.
  virtual absl::Status Import(const std::filesystem::path& /*file*/, const std::string& /*name*/) {
    return absl::UnimplementedError("no import");
  }
};

}  // namespace terrane::bench
