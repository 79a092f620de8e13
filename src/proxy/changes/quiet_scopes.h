// What a proxy knows about the scopes of its waiting change streams: in which span of time they have no event. Pure.
//
// A page without further changes begins such a span. The sources of a scope are the metadata service and the shards that have
// a part of it. Each of them prolongs the span by closing a later time, or ends it by naming a change.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "terrane/v1/changes.pb.h"

namespace terrane::proxy {

// The name of the metadata service among the sources. No shard has it.
inline constexpr const char* kCatalogSource = "";

class QuietScopes {
 public:
  // A scope is forgotten if no stream has asked for it in this time.
  static constexpr std::chrono::seconds kKeptFor{5};

  struct Span {
    uint64_t since = 0;
    std::map<std::string, uint64_t> closed;  // by source
    std::vector<uint32_t> collections;
    MonotonicTime used{0};
    uint64_t Until() const;
  };
  // The scopes whose spans have ended, each with the time of a change in it. 0: that is not known.
  using Ended = std::map<std::string, uint64_t>;

  // The scope has no event from `since` to `until`, and `sources` are settled. Returns true if that is a new span, of which
  // earlier questions know nothing.
  bool Add(const std::string& scope, const v1::ChangeSourcesResponse& sources, uint64_t since, uint64_t until,
           MonotonicTime now);
  // Null: no span has the time `from`, or ends right before it.
  const Span* Find(const std::string& scope, uint64_t from, MonotonicTime now);

  // What to ask a source. `until` is as in the request. nullopt: it concerns no scope.
  std::optional<v1::WatchChangesRequest> Question(const std::string& source, uint64_t until);
  // Answers may come in any order.
  Ended TakeAnswer(const std::string& source, const v1::WatchChangesRequest& question,
                   const v1::WatchChangesResponse& answer);
  Ended TakeFailure(const std::string& source);
  void ForgetUnused(MonotonicTime now);

 private:
  std::map<std::string, Span> spans_;
  uint64_t catalog_heard_ = 0;  // the question that waits at the metadata service is about later changes
  MonotonicTime next_look_{0};  // for unused spans
};

}  // namespace terrane::proxy
