// Compares the collections of MongoDB and Terrane byte by byte. Writes nothing.
#pragma once

#include <functional>
#include <string>

#include "client/client.h"
#include "tools/cutover/differences.h"
#include "tools/cutover/mongodb/deployment.h"

namespace terrane::cutover::mongodb {

struct ComparisonHooks {
  // Before a collection, with an estimate of its documents. Returns ComparisonOptions::progress for it.
  std::function<std::function<absl::Status(int64_t)>(const std::string&, int64_t)> begin;
  std::function<void(const Differences&)> end;
};

// Options and indexes that differ count as `different`, a whole collection as one `missing` or `extra`.
absl::Status CompareAll(const Deployment& mongodb, client::Client& terrane, const Plan& plan, ComparisonOptions options,
                        const ComparisonHooks& hooks);

}  // namespace terrane::cutover::mongodb
