// Decides whether a request may be served, from the route that it carries. Thread-safe, never blocks. Every
// request passes here, so the load meter gets its samples here.
#pragma once

#include <span>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/routing/resume_key.h"
#include "common/base/key_range.h"
#include "migration/ownership/ownership.h"
#include "shard/core.h"
#include "terrane/v1/common.pb.h"

namespace terrane::shard {

// Whether the verdict serves, and the chunk has its lease if it needs one.
bool MayServe(const Core& core, const Verdict& verdict);

RequestRoute RouteOf(const terrane::v1::Route& route);

// The part of the route's range that a request concerns: `range`, or the whole route if it is unset, beginning at the
// shard key of `resume`. kInvalidArgument: the range is not within the route's range, so the route would prove nothing
// about it, or `resume` is not a resume key.
absl::StatusOr<KeyRange> RequestedRange(const terrane::v1::Route& route, const terrane::v1::KeyRange* range,
                                        std::string_view resume);

// Whether a request knows its collection under the same name as the copy does (state/name_fence.h). STALE_NAME: it has missed a
// change. ROUTE_AHEAD: the change has not reached this leader yet.
absl::Status CheckName(const Core& core, CopyId copy, uint64_t name_revision);
// For a new document. kUnavailable with NEEDS_ARRAYS: it would lie in the range of arrays, which searches may still leave out.
absl::Status CheckArraysAllowed(const Core& core, CopyId copy, std::string_view shard_key);
// For the shard's own writes, which follow the collection.
uint64_t PresentNameRevision(const Core& core, CopyId copy);

// Whether this shard owns the whole range; otherwise the errors of ToStatus(Verdict). If the request knows a newer
// owner, makes the shard ask the metadata service. Then as CheckName.
absl::Status CheckRange(const Core& core, const terrane::v1::Route& route, const KeyRange& range, bool write);
// The same for single keys. kInvalidArgument: a key is not within the route's range.
absl::Status CheckKeys(const Core& core, const terrane::v1::Route& route, std::span<const std::string_view> keys,
                       bool write);
// The same without CheckName, for the steps of a commit. Its outcome must be found under any name.
absl::Status CheckOwnsKeys(const Core& core, const terrane::v1::Route& route, std::span<const std::string_view> keys,
                           bool write);

// The range that contains only this shard key. Everything stored under the key begins with it, and no other key does,
// so the range ends after the last string with this prefix.
KeyRange RangeOfKey(std::string_view shard_key);

using routing::EncodeResume;
// Like routing::DecodeResume, but returns kInvalidArgument instead of nullopt. The result refers to `resume`.
absl::StatusOr<routing::ResumeKey> DecodeResume(std::string_view resume);

}  // namespace terrane::shard
