// What the parts of a running aggregation share.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/runtime/on_executor.h"
#include "common/runtime/task.h"
#include "net/rpc/status.h"
#include "proxy/statement.h"

namespace terrane::proxy {

struct PipelineContext {
  const StatementEnvironment& environment() const { return *statement.environment; }

  StatementContext statement;  // its collection is null if the pipeline has none
  std::string collection;      // the name in the request
  v1::ReadOptions read;
  std::function<MonotonicTime()> deadline;  // for the next request
  std::function<Task<>()> show_life;        // answers the client if it has heard nothing for a second
  v1::SearchOptions search;
  std::shared_ptr<Moment> moment;  // of all its reads; may be null
  bool has_no_order = false;       // the shards have said that they cannot sort
};

inline bool IsNoSuchCollection(const absl::Status& status) {
  return absl::IsNotFound(status) && rpc::ReasonOf(status) == v1::ErrorDetail::NO_SUCH_COLLECTION;
}

// A caller would take NO_SUCH_COLLECTION for a sign that nothing has happened, so the error gets another code.
inline absl::Status UnlessGone(const absl::Status& status, std::string_view collection) {
  if (!IsNoSuchCollection(status)) return status;
  return Aborted("collection ", collection, " was dropped or renamed while the pipeline ran");
}

}  // namespace terrane::proxy
