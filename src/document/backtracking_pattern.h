// Regular expressions that RE2 cannot run, such as those with look-around or back references. PCRE2 runs them, with limits on
// steps and memory. The library is loaded at its first use, so the C++ client does not need it.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace terrane::document {

// Immutable and thread-safe.
class BacktrackingPattern {
 public:
  // An error says what is wrong; the caller adds field and pattern.
  static absl::StatusOr<std::shared_ptr<const BacktrackingPattern>> Compile(std::string_view pattern,
                                                                            std::string_view options);
  virtual ~BacktrackingPattern() = default;

  // The first match at or after `from`, and then its groups. A group that took no part has no data().
  // Empty: there is no match, or the search has given up and told the PatternWatch.
  virtual std::vector<std::string_view> Find(std::string_view text, size_t from) const = 0;
  // Takes so few steps that a loop may call it. nullopt: they do not suffice, or the text is not UTF-8.
  virtual std::optional<bool> MatchesQuickly(std::string_view text) const = 0;
};

// A filter answers yes or no, so it cannot say that a pattern has given up. The newest watch of the thread learns that. Its
// owner must then discard the answer.
class PatternWatch {
 public:
  PatternWatch() : outer_(std::exchange(newest, this)) {}
  ~PatternWatch() { newest = outer_; }
  PatternWatch(const PatternWatch&) = delete;

  const absl::Status& status() const { return status_; }
  // False: the watch has failed. On a loop (work_meter.h) it does so now, with ErrorKind::kNeedsWorker.
  static bool AllowsLongSearch();
  static void Fail(const absl::Status& why) {
    if (newest != nullptr) newest->status_.Update(why);
  }

 private:
  static inline thread_local PatternWatch* newest = nullptr;
  PatternWatch* const outer_;
  absl::Status status_;
};

}  // namespace terrane::document
