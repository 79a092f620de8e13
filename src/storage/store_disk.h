// The disk of a store: this machine's, or one with faults for tests.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

namespace rocksdb {
class Env;
}
namespace terrane {
class DiskFaults;
}

namespace terrane::storage {

// Comes between a store and this machine's disk. Thread-safe.
class StoreDisk {
 public:
  virtual ~StoreDisk() = default;
  // For the store only. Lives as long as this object.
  virtual rocksdb::Env* env() = 0;
  // The free space by the rules; nullopt: they do not limit it.
  virtual std::optional<uint64_t> Room() { return std::nullopt; }
};

// A disk that fails by rules (common/runtime/disk_rules.h). Others may use the same rules.
std::shared_ptr<StoreDisk> MakeDiskFaultStoreDisk(std::shared_ptr<DiskFaults> faults);

}  // namespace terrane::storage
