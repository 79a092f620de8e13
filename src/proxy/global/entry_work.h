// Builds, checks and sweeps a global index, as the metadata service asks. This header includes gRPC.
#pragma once

#include "common/runtime/task.h"
#include "proxy/statement.h"
#include "terrane/v1/metadata.pb.h"

namespace terrane::proxy {

// Does at least one page, and begins none after `until`. `work` must live until it ends.
Task<v1::EntryReport> DoEntryWork(const StatementEnvironment* environment, const v1::EntryWork& work,
                                  MonotonicTime until);

}  // namespace terrane::proxy
