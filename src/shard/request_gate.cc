#include "shard/request_gate.h"

#include "common/base/status.h"
#include "document/key_encoding.h"
#include "document/shard_key.h"
#include "migration/ownership/convert.h"
#include "net/rpc/status.h"
#include "shard/state/name_fence.h"
#include "shard/window_leases.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

absl::Status Answer(const Core& core, const Verdict& verdict) {
  if (MayServe(core, verdict)) return absl::OkStatus();
  if (verdict.serves()) {
    return rpc::WithReason(Unavailable("shard ", core.shard, " reaches neither the metadata service nor shard ",
                                       verdict.old_shard, ", which may have taken the chunk back"),
                           v1::ErrorDetail::ROUTE_AHEAD);
  }
  if (verdict.kind == Verdict::Kind::kAhead && core.ask_metadata) core.ask_metadata();
  return ToStatus(verdict, core.shard);
}

v1::CollectionOptions::SpreadArrays ArraysOf(const Core& core, CopyId copy) {
  const std::shared_ptr<const IndexesOfCopy> schema = core.applier->IndexesOf(copy);
  return schema != nullptr ? schema->options.spread_arrays() : v1::CollectionOptions::NO_ARRAYS;
}

// A frozen collection has no name any more.
absl::Status CheckNameOfRoute(const Core& core, const v1::Route& route) {
  if (route.frozen()) return absl::OkStatus();
  const CopyId copy(route.copy_id());
  if (route.omits_arrays() && ArraysOf(core, copy) != v1::CollectionOptions::NO_ARRAYS) {
    return rpc::WithReason(Unavailable("the field of the spread may have arrays, and the proxy has not heard of that"),
                           v1::ErrorDetail::STALE_NAME);
  }
  return CheckName(core, copy, route.name_revision());
}

}  // namespace

bool MayServe(const Core& core, const Verdict& verdict) {
  if (!verdict.serves()) return false;
  // A follower promises no fresh data.
  return verdict.old_shard.empty() || core.leases == nullptr ||
         core.leases->HoldsAt(verdict.old_shard, core.clock->Now()) || !core.proposer->ServingTerm().ok();
}

RequestRoute RouteOf(const v1::Route& route) {
  return {CollectionId(route.collection_id()), CopyId(route.copy_id()), Token(route.token()), route.frozen()};
}

absl::StatusOr<KeyRange> RequestedRange(const v1::Route& route, const v1::KeyRange* range, std::string_view resume) {
  const KeyRange whole = FromProto(route.range());
  KeyRange result = range != nullptr ? FromProto(*range) : whole;
  if (!resume.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const routing::ResumeKey from, DecodeResume(resume));
    if (from.shard_key > result.min) result.min = from.shard_key;
  }
  if (result.Empty() || !whole.Contains(result)) {
    return InvalidArgument("the range ", result.ToString(), " is not within the route's range, ", whole.ToString());
  }
  return result;
}

uint64_t PresentNameRevision(const Core& core, CopyId copy) {
  const auto all = core.applier->AllIndexes();
  const auto* const schema = all->Find(copy);
  return schema != nullptr ? NameRevisionOf(schema->get()) : 0;
}

absl::Status CheckName(const Core& core, CopyId copy, uint64_t name_revision) {
  const uint64_t known = PresentNameRevision(core, copy);
  // Otherwise a client could use the new name, and afterwards another one the old name. A follower may lag anyway.
  if (name_revision > known && core.proposer->ServingTerm().ok()) {
    return rpc::WithReason(
        Unavailable("shard ", core.shard, " has not heard yet that the collection was renamed or changed"),
        v1::ErrorDetail::ROUTE_AHEAD);
  }
  return CheckNameFence(known, name_revision);
}

absl::Status CheckArraysAllowed(const Core& core, CopyId copy, std::string_view shard_key) {
  if (!shard_key.starts_with(document::kHashOfArrays) || ArraysOf(core, copy) == v1::CollectionOptions::ARRAYS_ALLOWED)
    return absl::OkStatus();
  const std::shared_ptr<const Ownership> ownership = core.applier->View();
  const OwnedChunk* const chunk = ownership->At(copy, shard_key);
  if (chunk != nullptr && !document::IsKeyOfSpread(chunk->shard_key)) return absl::OkStatus();
  return rpc::WithReason(Unavailable("not all shards know yet that the field of the spread may have arrays"),
                         v1::ErrorDetail::NEEDS_ARRAYS);
}

absl::Status CheckRange(const Core& core, const v1::Route& route, const KeyRange& range, bool write) {
  if (core.counts->load.Wants())
    core.counts->load.Add(CopyId(route.copy_id()), range.min, range == RangeOfKey(range.min));
  TERRANE_RETURN_IF_ERROR(Answer(core, core.applier->View()->Check(RouteOf(route), range, write)));
  return CheckNameOfRoute(core, route);
}

absl::Status CheckKeys(const Core& core, const v1::Route& route, std::span<const std::string_view> keys, bool write) {
  TERRANE_RETURN_IF_ERROR(CheckOwnsKeys(core, route, keys, write));
  return keys.empty() ? absl::OkStatus() : CheckNameOfRoute(core, route);
}

absl::Status CheckOwnsKeys(const Core& core, const v1::Route& route, std::span<const std::string_view> keys,
                           bool write) {
  if (!keys.empty() && core.counts->load.Wants())
    core.counts->load.Add(CopyId(route.copy_id()), keys[keys.size() / 2], /*one_key=*/true);
  const KeyRange whole = FromProto(route.range());
  const auto ownership = core.applier->View();
  for (std::string_view key : keys) {
    if (!whole.Contains(key))
      return InvalidArgument("a key does not lie in the range of the route, ", whole.ToString());
    TERRANE_RETURN_IF_ERROR(Answer(core, ownership->CheckKey(RouteOf(route), key, write)));
  }
  return absl::OkStatus();
}

KeyRange RangeOfKey(std::string_view shard_key) {
  return {std::string(shard_key), document::PrefixEnd(shard_key)};
}

absl::StatusOr<routing::ResumeKey> DecodeResume(std::string_view resume) {
  const auto key = routing::DecodeResume(resume);
  if (!key) return InvalidArgument("the resume key is damaged");
  return *key;
}

}  // namespace terrane::shard
