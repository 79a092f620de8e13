#include "proxy/write/holder_write.h"

#include "proxy/global/entries.h"
#include "proxy/write/one_document.h"

namespace terrane::proxy {
namespace {

bool MayRepeatSince(const WriteContext& context, int64_t wall_ms) {
  return context.is_repeatable && !context.in_transaction() &&
         WallTime(context.NowMs() - wall_ms) < routing::kEntriesRemember;
}

}  // namespace

Task<std::optional<Counts>> ChangeHolder(const WriteContext& context, Write write, const NamedValue& value) {
  // The proxy itself repeats statements at the switch of a resharding.
  if (!context.in_transaction() && context.environment->catalog->Frozen(*context.collection) != nullptr)
    co_return std::nullopt;
  write.statement.set_upsert(false);
  write.statement.clear_sort();
  write.plan.id.reset();  // so its retry record can be found without its document
  Lookup before;
  while (true) {
    const absl::StatusOr<Lookup> lookup = co_await LookUp(context, value, v1::ReadOptions::default_instance());
    if (!lookup.ok()) co_return Counts(lookup.status());
    const std::optional<routing::GlobalEntry>& entry = lookup->entry;
    if (!lookup->is_known || (entry && MayHaveChangedHands(context, *entry))) co_return std::nullopt;
    // Otherwise another document has taken the value meanwhile.
    if (!entry || *lookup == before) co_return Counts(v1::RetryRecord());
    write.AimAt(entry->shard_key);
    Counts counts = co_await ChangeOne(context, write);
    if (!IsMiss(counts) || context.in_transaction()) co_return std::move(counts);
    before = *lookup;
  }
}

bool IsFirstHolder(const NamedValue& value, Transaction& attempt) {
  const std::optional<std::string> written = attempt.WithChanges([&value](const WriteSet& changes) {
    return changes.Find({value.index->entries(), routing::KeyOfEntry(value.name), routing::IdOfEntry(value.name)});
  });
  if (!written) return false;
  const absl::StatusOr<routing::GlobalEntry> entry = routing::GlobalEntry::Parse(*written);
  return entry.ok() && entry->takes == 1;
}

bool MayHaveChangedHands(const WriteContext& context, const routing::GlobalEntry& entry) {
  return entry.takes > 1 && MayRepeatSince(context, entry.taken_ms);
}

bool MayBeOlderThanIndex(const WriteContext& context, const OpenGlobalIndex& index) {
  return context.sent_after < index.known_at && MayRepeatSince(context, index.definition.global().ready_ms());
}

}  // namespace terrane::proxy
