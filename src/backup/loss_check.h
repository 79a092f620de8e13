// Compares closed chunks with the rest of the cluster before they open. They lack the writes of the last moments, and the other
// chunks do not. So a document may now exist twice, and a transaction may be there in part (docs/internals/disasters.md).
#pragma once

#include <cstdint>
#include <filesystem>

#include "backup/closed_chunks.h"

namespace terrane::tools {

struct LossFindings {
  int64_t set_aside = 0;
  int64_t half_transactions = 0;
  bool has_report = false;
};

// Waits until the chunks have their indexes, checks them, and waits until they serve. It appends what it finds to `report`, as
// lines of JSON, before it deletes a document. None of the chunks may wait for a backup. May be repeated. Blocks.
absl::StatusOr<LossFindings> CheckAndOpen(client::Client& client, ClosedChunks& closed,
                                          const std::filesystem::path& report, const client::CallOptions& call,
                                          const Tell& tell);

}  // namespace terrane::tools
