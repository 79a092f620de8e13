// Sends writes to the shard that owns their keys. This header includes gRPC.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "common/runtime/task.h"
#include "proxy/statement.h"
#include "proxy/write/new_document.h"
#include "proxy/write/write_router.h"

namespace terrane::proxy {

// The counts of a statement, with the document that it returns.
using Counts = absl::StatusOr<v1::RetryRecord>;

// What the statements of a list share.
struct WriteContext : StatementContext {
  std::string_view session;           // of their RetryIds; empty: they have none
  std::optional<int64_t> first_open;  // as in ShardWriteRequest; nullopt: any statement may come again
  v1::Durability durable = v1::MAJORITY;
  bool is_repeatable = false;    // as in WriteRouting
  Revision sent_after{};         // as in WriteList
  std::string_view needed_name;  // set: a change of all matches ends when the collection gets another one

  bool in_transaction() const { return caller != nullptr && caller->attachment() != nullptr; }
  std::shared_ptr<const routing::ChunkMap> Map() const { return environment->calls->table->Get(); }
  WriteRouting RoutingBy(const routing::ChunkMap& map) const {
    return {map, *collection, in_transaction(), is_repeatable, writer != 0};
  }
  v1::RetryId RetryOf(const v1::WriteStatement& statement) const;
};

// One request. Its first route follows from the first statement.
struct ShardWrite {
  explicit ShardWrite(const WriteContext& context);
  ShardWrite(const CallEnvironment* calls, const CallScope& scope) : calls(calls), scope(scope) {}

  void AddOther(const routing::ChunkRoute& chunk, const KeyRange& range);
  // If it succeeds, the response has a result for each statement. False: nothing was sent, because the keys of the first
  // route lie in several chunks now. In a transaction, it also writes the entries of global indexes.
  Task<absl::StatusOr<bool>> Send();

  const CallEnvironment* const calls;
  CallScope scope;
  v1::ShardWriteRequest request;
  v1::ShardWriteResponse response;
  bool maybe_applied = false;  // by an attempt that has got an error
};

// Whether the route covers the statements of the request's first route.
bool FitsFirstRoute(const v1::ShardWriteRequest& request, const routing::ChunkRoute& route);

// Sends a change of one document until it has a result. nullopt: its range lies in several chunks now.
Task<std::optional<Counts>> SendAlone(const WriteContext& context, const v1::WriteStatement& statement);

// Inserts a document that an update of a transaction has made. `has_moved`: only its shard key is new, and the update has asked the validator.
Task<> InsertForUpdate(const CallEnvironment* calls, CallScope scope, NewDocument made, bool has_moved);

}  // namespace terrane::proxy
