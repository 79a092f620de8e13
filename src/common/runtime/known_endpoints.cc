#include "common/runtime/known_endpoints.h"

#include <algorithm>
#include <fstream>

#include "absl/strings/str_join.h"
#include "common/base/endpoint.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"

namespace terrane {

KnownEndpoints::KnownEndpoints(std::vector<std::string> configured, std::filesystem::path file)
    : configured_(std::move(configured)), file_(std::move(file)) {
  std::ifstream in(file_);
  for (std::string line; std::getline(in, line);) {
    if (CheckEndpoint(line).ok()) learned_.push_back(std::move(line));
  }
}

std::vector<std::string> KnownEndpoints::All() const {
  MutexLock lock(mutex_);
  std::vector<std::string> all = learned_;
  for (const std::string& endpoint : configured_) {
    if (std::find(all.begin(), all.end(), endpoint) == all.end()) all.push_back(endpoint);
  }
  return all;
}

std::vector<std::string> KnownEndpoints::Present() const {
  MutexLock lock(mutex_);
  return learned_.empty() ? configured_ : learned_;
}

bool KnownEndpoints::Learn(std::vector<std::string> endpoints) {
  MutexLock lock(mutex_);
  if (endpoints.empty() || endpoints == learned_) return false;
  learned_ = std::move(endpoints);
  if (file_.empty()) return true;
  if (absl::Status status = WriteFileDurably(file_, absl::StrJoin(learned_, "\n") + "\n"); !status.ok()) {
    LogWarn("common", "cannot remember the addresses of the metadata service", {{"status", status}});
  }
  return true;
}

}  // namespace terrane
