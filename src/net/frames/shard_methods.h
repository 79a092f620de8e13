// The methods of the service ShardDocuments that also travel in frames. The numbers of frames, the proxy's calls and both
// services of a shard come from this list. So a new method needs its line in shard.proto, one here, and its function.
#pragma once

// METHOD(name, request, response, number in frames, the path of the shard that has a function with this name).
// The numbers are sent between different versions of the programs, so they never change.
// clang-format off
#define TERRANE_SHARD_METHODS(METHOD) \
  METHOD(Get, ShardGetRequest, ShardGetResponse, 1, reads) \
  METHOD(Scan, ShardScanRequest, ShardScanResponse, 2, reads) \
  METHOD(Count, ShardCountRequest, ShardCountResponse, 3, reads) \
  METHOD(Insert, ShardInsertRequest, ShardInsertResponse, 4, writes) \
  METHOD(Modify, ShardModifyRequest, ShardModifyResponse, 5, writes) \
  METHOD(ModifyMany, ShardModifyManyRequest, ShardModifyManyResponse, 6, writes) \
  METHOD(FindAndModify, ShardFindAndModifyRequest, ShardFindAndModifyResponse, 7, writes) \
  METHOD(Bulk, ShardBulkRequest, ShardBulkResponse, 8, writes) \
  METHOD(Aggregate, ShardAggregateRequest, ShardAggregateResponse, 9, reads) \
  METHOD(Explain, ShardExplainRequest, ShardExplainResponse, 10, reads) \
  METHOD(Sorted, ShardSortedRequest, ShardSortedResponse, 11, reads) \
  METHOD(FindFirst, ShardFindFirstRequest, ShardFindFirstResponse, 12, reads) \
  METHOD(ModifyUnsharded, ShardModifyUnshardedRequest, ShardModifyResponse, 13, writes) \
  METHOD(Evaluate, ShardEvaluateRequest, ShardEvaluateResponse, 14, transactions) \
  METHOD(Commit, ShardCommitRequest, ShardCommitResponse, 15, transactions) \
  METHOD(Prepare, ShardPrepareRequest, ShardPrepareResponse, 16, transactions) \
  METHOD(Resolve, ShardResolveRequest, ShardResolveResponse, 17, transactions) \
  METHOD(Write, ShardWriteRequest, ShardWriteResponse, 18, writes) \
  METHOD(KeepLocks, ShardLocksRequest, ShardLocksResponse, 19, transactions) \
  METHOD(WrittenUntil, ShardTimeRequest, ShardTimeResponse, 20, transactions) \
  METHOD(FindOutcome, FindOutcomeRequest, FindOutcomeResponse, 21, transactions) \
  METHOD(FindRecords, FindRecordsRequest, FindRecordsResponse, 22, writes)
// clang-format on
