#include "shard/write/recent_match.h"

#include <utility>

#include "common/base/status.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

// `write` is an OplogEntry or a part of one.
template <typename Write>
absl::Status FindMatchOfWrite(const Write& write, const SearchedRange& range, const document::Filter& filter,
                              std::optional<v1::DocumentId>* match) {
  if (CopyId(write.copy_id()) != range.copy) return absl::OkStatus();
  for (const v1::Change& change : write.changes()) {
    if (change.document().empty() || !range.keys.Contains(change.shard_key())) continue;
    TERRANE_ASSIGN_OR_RETURN(const bool matched, filter.Selects(change.document(), /*failure_matches=*/true));
    if (!matched) continue;
    TERRANE_ASSIGN_OR_RETURN(const auto now, range.view->GetDocument(range.copy, change.shard_key(), change.id()));
    if (!now) continue;
    TERRANE_ASSIGN_OR_RETURN(const bool matches, filter.Selects(*now));
    if (!matches) continue;
    v1::DocumentId& key = match->emplace();
    key.set_shard_key(change.shard_key());
    key.set_id(change.id());
    break;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<v1::DocumentId>> MatchWrittenAfter(const Core& core, const CallState& call,
                                                                const SearchedRange& range,
                                                                const document::Filter& filter, Position position) {
  std::optional<v1::DocumentId> match;
  if (position >= range.view->AppliedPosition()) return match;
  TERRANE_ASSIGN_OR_RETURN(const auto oplog, range.view->Oplog(Position(position.value() + 1)));
  for (v1::OplogEntry entry; oplog->Valid() && !match; oplog->Next()) {
    TERRANE_RETURN_IF_ERROR(call.Check(*core.clock));
    if (!entry.ParseFromArray(oplog->entry().data(), static_cast<int>(oplog->entry().size())))
      return DataLoss("the oplog entry at ", oplog->position().value(), " is damaged");
    TERRANE_RETURN_IF_ERROR(FindMatchOfWrite(entry, range, filter, &match));
    for (const v1::WriteEntry& part : entry.parts())
      TERRANE_RETURN_IF_ERROR(FindMatchOfWrite(part, range, filter, &match));
  }
  TERRANE_RETURN_IF_ERROR(oplog->status());
  return match;
}

}  // namespace terrane::shard
