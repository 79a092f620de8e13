// A write, whichever way it has come: statements on one collection, and their outcomes. It refers to the client's request.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/shard.pb.h"

namespace terrane::proxy {

// Its documents have the format of the list.
struct ListedStatement {
  v1::WriteStatement::Kind kind = v1::WriteStatement::UPDATE;
  std::string_view filter;
  std::string_view update;  // operators, stages, or the new document
  bool multi = false;
  bool upsert = false;
  const v1::SearchOptions* search = &v1::SearchOptions::default_instance();
  // Only a statement that returns its document may have the last three.
  bool returns = false;
  bool returns_new = false;
  std::string_view projection;
  std::string_view sort;
  absl::Status error;  // set: it cannot run
};

ListedStatement StatementOf(const v1::BulkOperation& operation);
ListedStatement StatementOf(const v1::FindAndModifyRequest& request);

struct WriteList {
  std::string_view collection;
  v1::DocumentFormat format = v1::BSON;
  std::vector<ListedStatement> statements;
  std::optional<v1::RetryId> retry;  // of the first statement; nullopt: the client does not repeat the write
  Revision sent_after{};             // the client has made its first attempt after routes of this revision existed
  v1::Durability durable = v1::MAJORITY;
  uint64_t writer = 0;          // see v1::WriteGate
  bool ordered = true;          // nothing is done after an error
  bool keeps_records = true;    // false: the shards do not recognize a repeated statement
  bool keeps_misses = false;    // as in ShardWriteRequest
  bool wants_ids = false;       // of inserts
  bool ends_at_rename = false;  // a statement with `multi` then fails as if the collection was dropped
  bool is_timed = false;        // no statement begins after about a second

  // For a single statement with `multi`, which then ends after about a second too.
  struct Step {
    std::string resume_token;  // empty: it begins
    bool first_use = false;
  };
  std::optional<Step> step;
};

struct WriteOutcome {
  absl::Status status;
  v1::RetryRecord counts;   // with upserted_id and answer in BSON. Empty for an insert
  std::string inserted_id;  // BSON {_id: ..}
  bool has_begun = false;   // a change of many documents may have changed some before its error
};

struct WriteAnswer {
  std::vector<WriteOutcome> outcomes;  // of the first statements; the others have not begun
  bool is_out_of_time = false;         // so the others are to be sent again
  bool was_sent_again = false;         // a shard may have got a statement twice
  std::string resume_token;            // of a step; empty: the statement is done
};

}  // namespace terrane::proxy
