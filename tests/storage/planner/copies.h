// Copies with documents and indexes, and searches in them.
#pragma once

#include <string>
#include <vector>

#include "storage/planner/executor.h"
#include "support/memory_store.h"

namespace terrane::search {

// From extended JSON.
Index IndexOf(std::string_view key, bool sparse = false, std::string_view filter = "", std::string_view collation = "");
Schema SchemaOf(std::string_view shard_key, std::vector<Index> indexes);
Query QueryOf(std::string_view filter, std::string_view sort = "");

struct Copy {
  Schema schema;  // knows only the arrays of documents that have entries here
  Source source;
};
Copy NewCopy(storage::Store* store, Schema schema, const std::vector<std::string>& documents);

struct Work {
  std::vector<std::string> documents;  // none for a count
  int64_t matches = 0;
  v1::ShardPlans plans;
};
// Reads up to the limit, or to the end. The search must not get stuck.
Work RunSearch(const std::shared_ptr<const Plans>& plans, const Source& source,
               std::optional<size_t> only = std::nullopt);

// By the stage and all its inputs.
int64_t EntriesRead(const v1::PlanStage& stage);
int64_t DocumentsRead(const v1::PlanStage& stage);

}  // namespace terrane::search
