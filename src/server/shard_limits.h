// Settings of a replica that do not depend on whether it has a process of its own.
#pragma once

#include <algorithm>
#include <string>

#include "common/base/status.h"
#include "common/runtime/command_line.h"
#include "common/runtime/machine_cores.h"
#include "common/runtime/store_memory.h"
#include "shard/server/server.h"
#include "storage/store.h"

namespace terrane::server {

inline void DefineShardLimits(CommandLine* line, shard::ShardServerOptions* options) {
  line->AddBytes(
      "disk-reserve", &options->disk_reserve_bytes,
      "Below this much free space a leader hands leadership on; if no majority has space, it refuses writes. 0: 2 % "
      "of the disk, from 256MiB to 1GiB. A lower value than 256MiB is raised");
  line->AddBytes("keep-log-bytes", &options->keep_log_bytes,
                 "Disk space for log entries that another replica lacks; beyond it, that one needs a whole copy. 0: a "
                 "tenth of the disk");
  line->AddBytes("checkpoint-rate", &options->checkpoint_bytes_per_second,
                 "Bytes per second for sending whole copies to other replicas; 0: no limit. The default grows by 32MiB "
                 "for each core beyond two");
  options->checkpoint_bytes_per_second = int64_t{32 << 20} * std::max(2, CoresForThisProcess());
  line->AddBytes("check-rate", &options->checks.bytes_per_second,
                 "Bytes per second for checking files and documents in the background; 0: no checks");
  line->Add("check-interval", &options->checks.interval,
            "Shortest rest between two rounds of these checks, and time between two comparisons of the replicas");
  line->AddBytes("history-bytes", &options->history_bytes,
                 "Memory for old versions of documents, which snapshots read. The others go to the disk");
  options->history_bytes = ScaledBudget(options->history_bytes, int64_t{32} << 20);
  line->Add("keep-snapshots", &options->keep_snapshots,
            "How long a snapshot outside of a transaction can be read. It counts as at least 1m and at most 1h");
  line->Add("keep-changes", &options->keep_changes, "How far back change streams can resume");
  line->AddBytes("keep-changes-bytes", &options->keep_changes_bytes,
                 "Disk space for those changes; beyond it, the oldest ones are removed earlier");
  line->Add("storage-format", &options->storage_format, 1, storage::kFormatVersion,
            "For an empty directory: 1, or 2, which needs less disk and more CPU");
  line->Add(
      "failure-domain", &options->failure_domain,
      "What fails together with this machine, such as its rack. The replicas of a shard should be in different ones");
  // A process that has the machine for itself begins with a share of its memory.
  const std::string usual = options->store_memory.share_of.bytes == 0 ? "64MiB" : "a third of the memory";
  const auto take_cache = [options](const std::string& text) {
    const absl::StatusOr<StoreMemory> memory = ParseStoreMemory(text, MemoryForThisProcess());
    if (!memory.ok()) return std::string(MessageOf(memory.status()));
    options->store_memory = *memory;
    return std::string();
  };
  line->Add("cache", usual, take_cache, "Memory for blocks of data files: 2GiB, or a share of the memory: 25%");
}

}  // namespace terrane::server
