// Processes of Terrane's own programs: `terrane serve` and `terrane import`.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "sections.h"
#include "tools/local_cluster/child_process.h"

namespace terrane::bench {

// Ends with the object.
class ServeProcess {
 public:
  // Blocks until the process answers. Its data is in options.directory/name, which must not exist.
  static absl::StatusOr<std::unique_ptr<ServeProcess>> Start(const BenchOptions& options, const std::string& name);
  ServeProcess(const ServeProcess&) = delete;
  ServeProcess& operator=(const ServeProcess&) = delete;
  ~ServeProcess();

  const std::string& address() const { return address_; }
  const std::string& mongo_address() const { return mongo_address_; }
  double CpuSeconds() const;  // used so far

 private:
  ServeProcess(std::string address, std::string mongo_address, local_cluster::ProcessId process)
      : address_(std::move(address)), mongo_address_(std::move(mongo_address)), process_(process) {}

  const std::string address_;
  const std::string mongo_address_;
  const local_cluster::ProcessId process_;
};

// Runs `terrane import` with a file, into a new collection. Blocks until it has ended.
absl::Status RunImport(const BenchOptions& options, const std::string& proxy, const std::filesystem::path& file,
                       const std::string& collection);

}  // namespace terrane::bench
