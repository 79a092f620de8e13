// Finds what earlier attempts of a write have done in collections that have lost its name since
// (docs/internals/retries.md). This header includes gRPC.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "cluster/routing/former_names.h"
#include "common/runtime/task.h"
#include "proxy/statement.h"
#include "proxy/write/write_list.h"

namespace terrane::proxy {

using FormerList = std::vector<routing::FormerNames::Shared>;

// Those that may have a record of `first`, or of a later statement of its session. Cheap, and usually there are none.
// `present`: the collection in which the statements will run, and find their records anyway.
FormerList FormersToSearch(const StatementContext& context, std::string_view name, const v1::RetryId& first,
                           CollectionId present = CollectionId());

// Some statements of a list, one after the other.
struct ListPart {
  const WriteList& list;
  size_t begin = 0;
  size_t count = 0;
  v1::RetryId first;  // of the statement at `begin`
  // By statement: the BSON of an insert with the `_id` that it has got. Empty: that follows from the RetryId.
  std::vector<std::string_view> new_documents{};
};
// One for each statement. nullopt: it must still run.
using EarlierOutcomes = std::vector<std::optional<WriteOutcome>>;
Task<absl::StatusOr<EarlierOutcomes>> FindEarlierOutcomes(const StatementContext& context, const FormerList& formers,
                                                          const ListPart& part);

// For a list whose name has no collection now. Statements that would have to run get NO_SUCH_COLLECTION. If no
// statement has run before, the whole list gets it.
Task<> RepeatWithoutCollection(const StatementContext& context, const WriteList& list, WriteAnswer* answer);

// How many documents a deletion of all matches has removed from the collections that reshardings have replaced by this one.
Task<absl::StatusOr<int64_t>> DeletedBeforeResharding(const StatementContext& context, v1::RetryId id);

// The outcome of a batch on these collections, if it has committed in a former one. `also_present`: or in those that have
// the names now.
Task<absl::StatusOr<std::optional<v1::RetryRecord>>> FindEarlierCommit(StatementContext context,
                                                                       std::vector<std::string_view> names,
                                                                       v1::RetryId id, bool also_present);

}  // namespace terrane::proxy
