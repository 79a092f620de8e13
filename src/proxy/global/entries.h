// Reads and writes the entries of global indexes, and the documents that they name. This header includes gRPC.
#pragma once

#include <map>
#include <span>

#include "common/runtime/task.h"
#include "proxy/global/values.h"
#include "proxy/statement.h"

namespace terrane::proxy {

// Waits for the routes if this proxy has not heard of the index yet. Null: it is dropped. Also sets the context's collection.
Task<absl::StatusOr<std::shared_ptr<const OpenGlobalIndex>>> OpenGlobal(StatementContext* context,
                                                                        CollectionId collection, CollectionId entries);

// What the entry of a value says to a statement.
struct Lookup {
  bool is_known = false;                      // false: search all shards
  std::optional<routing::GlobalEntry> entry;  // only its document can have the value; nullopt: none has

  // Leaves only the keys that can match.
  void Narrow(FilterPlan* plan) const;
  bool operator==(const Lookup&) const = default;
};
// Whether a read should look up the value first.
std::optional<NamedValue> ValueToLookUp(const StatementContext& context, const FilterPlan& plan,
                                        const v1::SearchOptions& search, const v1::ReadOptions& read);
// In the statement's transaction, if it has one.
Task<absl::StatusOr<Lookup>> LookUp(const StatementContext& context, const NamedValue& value,
                                    const v1::ReadOptions& read, std::shared_ptr<Moment> moment = nullptr);

// Which documents a search for holders reads. The changes of the statement's transaction count in both cases.
enum class Held { kNow, kInSnapshot };

// The entries with these names, by name.
Task<absl::StatusOr<std::map<std::string, routing::GlobalEntry>>> ReadEntries(const StatementContext& context,
                                                                              const OpenGlobalIndex& index,
                                                                              std::span<const std::string_view> names,
                                                                              Held held = Held::kNow);
// Whether the snapshot of the statement's transaction lacks entries.
bool IsBeforeIndex(const StatementContext& context, const OpenGlobalIndex& index);

// For each entry, the shard key of its document if that has the value; otherwise empty.
Task<absl::StatusOr<std::vector<std::string>>> FindHolders(const StatementContext& context,
                                                           const OpenGlobalIndex& index,
                                                           std::span<const routing::GlobalEntry> entries,
                                                           Held held = Held::kNow);
// For an index that may have duplicates, of which an entry names only one. It asks all shards whether a stored document other
// than the wanted one has the value.
Task<absl::StatusOr<bool>> HasOtherHolder(const StatementContext& context, const WantedEntry& wanted, Held held);
// Whether the wanted document has the value under a former shard key, which the statement's transaction has changed.
Task<absl::StatusOr<bool>> BringsValueAlong(const StatementContext& context, const WantedEntry& wanted);
// Those of the values that their stored documents lack in the snapshot. The context's call must not see the transaction's changes.
Task<absl::StatusOr<std::vector<WantedEntry>>> NewValues(const StatementContext& context,
                                                         std::span<const WantedEntry> wanted);

// A statement about an entry, without filter and update.
v1::WriteStatement StatementFor(const routing::GlobalEntry& entry);
// Runs them chunk by chunk, and those of one entry in their order. Returns their counts, or the first error.
Task<absl::StatusOr<std::vector<v1::RetryRecord>>> WriteEntries(const StatementContext& context, CollectionId entries,
                                                                std::span<const v1::WriteStatement> statements);

}  // namespace terrane::proxy
