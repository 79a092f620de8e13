// Writes (docs/internals/writes.md). Each one takes these steps: check that this replica leads and owns the data; search,
// unless the statement names its document; take latches; read the documents and compute the new ones; propose them; answer.
//
// No thread waits between the steps. A repeated write gets the answer of the first one.
#pragma once

#include "common/runtime/task.h"
#include "shard/core.h"
#include "shard/write/session_lists.h"
#include "shard/write/waiting_groups.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::shard {

// Thread-safe. Call it on a worker, because writes read from the disk. Request and response must live until `done` is
// called, on any thread, perhaps during the call.
//
// Errors, besides those of the ownership gate: kResourceExhausted with DISK_RESERVE; kUnavailable with OUTCOME_UNKNOWN,
// after which the write may have been applied.
class WritePath {
 public:
  explicit WritePath(const Core* core) : core_(core) {}

  void Write(CallState call, const terrane::v1::ShardWriteRequest* request, terrane::v1::ShardWriteResponse* response,
             DoneCallback done);

  // Changes nothing (find_records.cc).
  void FindRecords(CallState call, const terrane::v1::FindRecordsRequest* request,
                   terrane::v1::FindRecordsResponse* response, DoneCallback done);

  // For proxies below feature level 20 (shard/adapters/older_writes.cc). The last three need kAnswersLevel; before that
  // they return kFailedPrecondition.
  void Insert(CallState call, const terrane::v1::ShardInsertRequest* request,
              terrane::v1::ShardInsertResponse* response, DoneCallback done);
  void Modify(CallState call, const terrane::v1::ShardModifyRequest* request,
              terrane::v1::ShardModifyResponse* response, DoneCallback done);
  void ModifyMany(CallState call, const terrane::v1::ShardModifyManyRequest* request,
                  terrane::v1::ShardModifyManyResponse* response, DoneCallback done);
  void ModifyUnsharded(CallState call, const terrane::v1::ShardModifyUnshardedRequest* request,
                       terrane::v1::ShardModifyResponse* response, DoneCallback done);
  void FindAndModify(CallState call, const terrane::v1::ShardFindAndModifyRequest* request,
                     terrane::v1::ShardFindAndModifyResponse* response, DoneCallback done);
  void Bulk(CallState call, const terrane::v1::ShardBulkRequest* request, terrane::v1::ShardBulkResponse* response,
            DoneCallback done);

 private:
  // statement_run.cc
  Task<> RunStatements(CallState call, const terrane::v1::ShardWriteRequest& request,
                       terrane::v1::ShardWriteResponse* response);
  // page_run.cc
  Task<> RunPage(CallState call, const terrane::v1::ShardWriteRequest& request,
                 terrane::v1::ShardWriteResponse* response);
  // listed_run.cc
  Task<> RunListed(CallState call, const terrane::v1::ShardWriteRequest& request,
                   terrane::v1::ShardWriteResponse* response);

  const Core* const core_;
  WaitingGroups groups_;
  SessionLists session_lists_;
};

}  // namespace terrane::shard
