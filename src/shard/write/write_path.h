// Writes. Each one takes these steps: check that this replica leads and owns the data; take latches; read and filter
// the document and compute the new one; propose it; answer when it is applied.
//
// No thread waits between the steps: a write of one document is one task on a worker and one callback of the log. A
// repeated write gets the answer of the first one (`repeated`). A write that matches nothing creates no log entry.
#pragma once

#include "shard/core.h"
#include "shard/write/waiting_groups.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Call it on a worker, because writes read from the disk. Request and response must live until `done` is
// called, on any thread, perhaps during the call.
//
// Errors, besides those of the ownership gate: kInvalidArgument with BAD_FILTER, BAD_UPDATE or SHARD_KEY_CHANGED;
// kResourceExhausted with DISK_RESERVE; kUnavailable with OUTCOME_UNKNOWN, after which the write may have been applied.
class WritePath {
 public:
  explicit WritePath(const Core* core) : core_(core) {}

  void Insert(CallState call, const terrane::v1::ShardInsertRequest* request,
              terrane::v1::ShardInsertResponse* response, DoneCallback done);
  void Modify(CallState call, const terrane::v1::ShardModifyRequest* request,
              terrane::v1::ShardModifyResponse* response, DoneCallback done);
  void ModifyMany(CallState call, const terrane::v1::ShardModifyManyRequest* request,
                  terrane::v1::ShardModifyManyResponse* response, DoneCallback done);
  // These three need the feature level kAnswersLevel; before that they return kFailedPrecondition.
  void ModifyUnsharded(CallState call, const terrane::v1::ShardModifyUnshardedRequest* request,
                       terrane::v1::ShardModifyResponse* response, DoneCallback done);
  void FindAndModify(CallState call, const terrane::v1::ShardFindAndModifyRequest* request,
                     terrane::v1::ShardFindAndModifyResponse* response, DoneCallback done);
  void Bulk(CallState call, const terrane::v1::ShardBulkRequest* request, terrane::v1::ShardBulkResponse* response,
            DoneCallback done);

 private:
  const Core* const core_;
  WaitingGroups groups_;
};

}  // namespace terrane::shard
