// What a handler can find out about its call, whichever way the request has come: by gRPC or in a frame.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/search_work.h"

namespace terrane::frames {

class MissingShards;
class WriteWatch;

// Ends a call. Call it exactly once, on any thread.
using Done = std::function<void(absl::Status)>;

// How much earlier than its client a server gives up, so that the client still gets the reason.
inline std::chrono::nanoseconds AnswerTime(std::chrono::nanoseconds left) {
  return std::clamp<std::chrono::nanoseconds>(left / 20, std::chrono::nanoseconds(0), std::chrono::milliseconds(50));
}

// What a gate keeps about a request that it has admitted (net/frames/gate.h).
class Visit {
 public:
  virtual ~Visit() = default;
  // Called once. Returns the status for the client.
  virtual absl::Status End(absl::Status status) = 0;
};

// "00c0ffee00000017", as logs and `terrane operations` write the id of a request.
inline std::string RequestIdText(uint64_t id) {
  std::string text(16, '0');
  for (size_t i = text.size(); id != 0; id >>= 4) text[--i] = "0123456789abcdef"[id & 15];
  return text;
}

// What the roles of a user give. The gate adds what they allow (cluster/access/user_rights.h).
struct UserRoles {
  std::string variable;  // the value of $$USER_ROLES in views, as a BSON array
};

// Thread-safe.
class Call {
 public:
  // `deadline`: the client's, on `clock`. `step_timeout`: how long the client waits for each message of a stream.
  explicit Call(std::optional<MonotonicTime> deadline,
                std::optional<std::chrono::milliseconds> step_timeout = std::nullopt,
                const Clock* clock = Clock::System())
      : clock_(*clock), deadline_(deadline), step_timeout_(step_timeout) {
    if (deadline_) *deadline_ -= AnswerTime(*deadline_ - clock_.Now());
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  // When the answer must be ready, a little before the client's deadline. nullopt: the client gave none.
  std::optional<MonotonicTime> deadline() const { return deadline_; }
  MonotonicTime DeadlineOr(std::chrono::nanoseconds otherwise) const {
    return deadline_ ? *deadline_ : clock_.Now() + otherwise;
  }
  // The client went away, the deadline has passed, or the server is shutting down, so the answer is no longer needed.
  // Entries that were proposed may still be applied.
  bool cancelled() const { return cancelled_.load(std::memory_order_relaxed); }
  void MarkCancelled() { cancelled_.store(true, std::memory_order_relaxed); }
  std::optional<std::chrono::milliseconds> StepTimeout() const { return step_timeout_; }
  // Notes that the request was sent again or held. The client learns how often.
  void NoteResent() const { resent_.fetch_add(1, std::memory_order_relaxed); }
  int64_t resent() const { return resent_.load(std::memory_order_relaxed); }
  // The hybrid time of the call's latest write. 0: it has written nothing, or no shard has said when.
  void NoteWriteTime(uint64_t time) const {
    uint64_t known = write_time_.load();
    while (known < time && !write_time_.compare_exchange_weak(known, time)) continue;
  }
  uint64_t write_time() const { return write_time_.load(); }
  // What shards have read for the call.
  void AddWork(SearchWork work) const {
    MutexLock lock(work_mutex_);
    work_.Add(std::move(work));
  }
  SearchWork work() const {
    MutexLock lock(work_mutex_);
    return work_;
  }
  SearchWork TakeWork() const {
    MutexLock lock(work_mutex_);
    return std::exchange(work_, {});
  }

  // What a handler passes on to all work of the call, such as its transaction. Attach it before that work begins.
  struct Attachment {
    virtual ~Attachment() = default;
  };
  void Attach(std::shared_ptr<Attachment> attachment) const { attachment_ = std::move(attachment); }
  const std::shared_ptr<Attachment>& attachment() const { return attachment_; }

  // Call it before the work begins. Null: no write concern needs to know.
  void WatchWrites(std::shared_ptr<WriteWatch> watch) const { write_watch_ = std::move(watch); }
  const std::shared_ptr<WriteWatch>& write_watch() const { return write_watch_; }

  // Call it before the work begins. Null: the read fails unless all its shards answer.
  void AllowMissingShards(std::shared_ptr<MissingShards> missing) const { missing_shards_ = std::move(missing); }
  const std::shared_ptr<MissingShards>& missing_shards() const { return missing_shards_; }

  // Rules that do not hold for this request. Set them before the work begins.
  struct Waivers {
    bool validator = false;
    bool shard_key = false;         // documents and filters may lack it
    bool empty_timestamps = false;  // inserts and replacements leave it to the shard to fill in Timestamp(0, 0)
    bool equal_ids = true;          // a new document may have the `_id` of one with another shard key on its shard
    bool newest_names = false;  // without the metadata service, the collections that the proxy knows are all there are
    bool default_deadline = false;  // its reads wait longer for a shard that may come back
    bool unchanged_locks = false;   // a write that leaves its document as it is passes the locks of transactions
    // Set: the client repeats no statement of its session before this one, so shards may forget them.
    std::optional<int64_t> first_open;
  };
  Waivers& waivers() const { return waivers_; }

  // Names the request in logs, also in those of the shards. 0: it has no id. Set it before the work begins.
  uint64_t id() const { return id_; }
  void SetId(uint64_t id) const { id_ = id; }

  // A hash that tells users apart, so that their long requests take turns. Set it before the work begins.
  uint32_t user() const { return user_; }
  void SetUser(uint32_t user) const { user_ = user; }
  // Null: there is no user. Set them before the work begins, also on each call that does a part of it.
  const std::shared_ptr<const UserRoles>& user_roles() const { return user_roles_; }
  void SetUserRoles(std::shared_ptr<const UserRoles> roles) const { user_roles_ = std::move(roles); }
  // For the gate.
  void Begin(std::unique_ptr<Visit> visit) { visit_ = std::move(visit); }
  // Null: no gate watches this call.
  const Visit* visit() const { return visit_.get(); }
  // For the code that answers the client. Returns the status to send.
  absl::Status End(absl::Status status) {
    const std::unique_ptr<Visit> visit = std::move(visit_);
    return visit == nullptr ? std::move(status) : visit->End(std::move(status));
  }

 private:
  const Clock& clock_;
  std::optional<MonotonicTime> deadline_;
  const std::optional<std::chrono::milliseconds> step_timeout_;
  std::atomic<bool> cancelled_{false};
  mutable std::atomic<int64_t> resent_{0};
  mutable std::atomic<uint64_t> write_time_{0};
  mutable Mutex work_mutex_;
  mutable SearchWork work_ ABSL_GUARDED_BY(work_mutex_);
  mutable std::shared_ptr<Attachment> attachment_;
  mutable std::shared_ptr<WriteWatch> write_watch_;
  mutable std::shared_ptr<MissingShards> missing_shards_;
  mutable Waivers waivers_;
  mutable uint64_t id_ = 0;
  mutable uint32_t user_ = 0;
  mutable std::shared_ptr<const UserRoles> user_roles_;
  std::unique_ptr<Visit> visit_;
};

}  // namespace terrane::frames
