// Lets a read wait for what its client may know already (v1::ReadOptions::whole_commits and after_time).
//
// Example: a transaction stores an order on one shard and its item on another. A worker sees the order, and asks for the
// item while that is still prepared.
#pragma once

#include <string_view>
#include <vector>

#include "migration/ownership/convert.h"
#include "shard/core.h"
#include "shard/request_gate.h"
#include "shard/state/prepared.h"

namespace terrane::shard {

// Refers to its request.
struct CausalRead {
  template <typename Request>
  static CausalRead Of(const Request& request) {
    CausalRead read{.after_time = request.read().after_time()};
    const auto add = [&read](const terrane::v1::Route& route) {
      read.ranges.emplace_back(CopyId(route.copy_id()), FromProto(route.range()));
    };
    add(request.route());
    if constexpr (requires { request.others(); }) {
      for (const terrane::v1::Route& other : request.others()) add(other);
    }
    if constexpr (requires { request.range(); }) {
      if (request.has_range()) read.ranges[0].second = FromProto(request.range());
    }
    if constexpr (requires { request.key(); }) {
      read.ranges[0].second = RangeOfKey(request.key().shard_key());
      read.id = request.key().id();
    }
    if constexpr (requires { request.filter(); }) {
      read.filter = request.filter();
      read.now_ms = request.now_ms();
    }
    return read;
  }

  uint64_t after_time = 0;
  std::vector<CopyRange> ranges;
  std::string_view id;      // empty: any
  std::string_view filter;  // empty: any document
  int64_t now_ms = 0;
};

// Cheap. False: the read can begin at once.
bool MayHaveToWait(const Core& core, const terrane::v1::ReadOptions& options);
// The same, after a look at the keys.
bool MayHaveToWait(const Core& core, const CausalRead& read);
// Does not block. Calls `then` on any thread when the read can begin, or with an error.
void AwaitCauses(const Core& core, CausalRead read, DoneCallback then);

}  // namespace terrane::shard
