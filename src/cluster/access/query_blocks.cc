#include "cluster/access/query_blocks.h"

#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "cluster/workload/blocks.h"
#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/rpc/status.h"

namespace terrane::access {
namespace {

absl::Status RefusalOfBlock(const v1::QueryBlock& block) {
  return rpc::WithReason(FailedPrecondition("an operator has blocked queries of the shape ", block.id(),
                                            block.reason().empty() ? "" : ": ", block.reason()),
                         v1::ErrorDetail::QUERY_BLOCKED);
}

// Stands for the operation and the collection of the query.
void AppendKeyWithoutFilter(const workload::Query& query, std::string* key) {
  workload::AppendKey({.operation = query.operation, .database = query.database, .collection = query.collection}, key);
}

}  // namespace

struct QueryBlocks::Table {
  // By AppendKeyWithoutFilter. Requests for other collections, or of other kinds, need not have their filters read.
  absl::flat_hash_set<std::string> places;
  // By the whole key, so that a shape whose id is equal by chance is not refused.
  absl::flat_hash_map<std::string, absl::Status> refusals;
};

void QueryBlocks::Apply(const v1::WatchEvent& event) {
  static std::atomic<uint64_t> last_version{0};
  if (!event.snapshot() && !event.has_query_blocks()) return;
  std::shared_ptr<Table> table;
  for (const v1::QueryBlock& block : event.query_blocks().blocks()) {
    if (table == nullptr) table = std::make_shared<Table>();
    std::string place;
    AppendKeyWithoutFilter({.operation = block.operation(), .collection = block.collection()}, &place);
    table->places.insert(std::move(place));
    table->refusals.emplace(workload::KeyOf(workload::ShapeOfBlock(block)), RefusalOfBlock(block));
  }
  WriterLock lock(mutex_);
  if (event.revision() <= revision_) return;
  revision_ = event.revision();
  table_ = std::move(table);
  version_.store(table_ == nullptr ? 0 : ++last_version, std::memory_order_relaxed);
}

const QueryBlocks::Table* QueryBlocks::TableOfThisThread() const {
  thread_local uint64_t version = 0;
  thread_local std::shared_ptr<const Table> table;
  if (version != version_.load(std::memory_order_relaxed)) {
    ReaderLock lock(mutex_);
    version = version_.load(std::memory_order_relaxed);
    table = table_;
  }
  return table.get();
}

absl::Status QueryBlocks::Check(const workload::Query& query) {
  const Table* const table = TableOfThisThread();
  if (table == nullptr) return absl::OkStatus();
  thread_local std::string key;
  key.clear();
  AppendKeyWithoutFilter(query, &key);
  if (!table->places.contains(key)) return absl::OkStatus();
  key.clear();
  workload::AppendKey(query, &key);
  const auto refusal = table->refusals.find(key);
  if (refusal == table->refusals.end()) return absl::OkStatus();
  refused_.fetch_add(1, std::memory_order_relaxed);
  return refusal->second;
}

}  // namespace terrane::access
