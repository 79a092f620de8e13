// What `./dev bench --peers` compares: databases that keep the documents of point_documents.h, and bare echoes.
#pragma once

#include <cstdint>
#include <filesystem>
#include <limits>
#include <memory>
#include <string>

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
};

enum class SystemKind { kTerrane, kPeer, kEcho };

struct SystemInfo {
  SystemKind kind = SystemKind::kPeer;
  std::string name;                                    // with the version
  std::string settings;                                // in a few words
  int most_clients = std::numeric_limits<int>::max();  // loads with more clients leave it out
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
