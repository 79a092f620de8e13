// Requests that wait for the end of a switch, so that applications see a slow request instead of an error.
//
// A hold belongs to one chunk.
//
// - It begins when a shard refuses a request with CHUNK_FENCED, and the cached route still has the refused token. If
//   the route is newer, the refusal is old, and the request is sent again at once (trap T69).
// - It ends when a route with a greater token arrives. Both the commit and the end of an attempt bring one.
// - It also ends at its time limit. After that only a later attempt can begin a new hold, so that requests do not wait
//   for a second time (trap T12).
//
// Pure: no thread and no clock; times are arguments. Not thread-safe. The functions that resume requests are not called
// here but returned, so that the caller can call them without holding a lock.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "cluster/routing/chunk_routes.h"
#include "common/base/clock.h"
#include "common/base/ids.h"

namespace terrane::proxy {

struct HoldLimits {
  std::chrono::milliseconds time{5'000};  // from the beginning of a hold
  int64_t requests = 10'000;              // in all holds together
  int64_t bytes = 64 << 20;               // in all holds together
  // This often a request of each hold is sent as a test, in case no route arrives.
  std::chrono::milliseconds probe_every{250};
};

class HoldQueue {
 public:
  // With OK: send the request again. Otherwise: answer it with this error.
  using Resume = std::function<void(absl::Status)>;
  struct Request {
    MonotonicTime deadline;
    int64_t bytes = 0;
    bool write = false;
    Resume resume;
  };
  struct Resumed {
    Resume resume;
    absl::Status status;
  };
  enum class Answer {
    kHeld,       // the queue has taken the request
    kSendAgain,  // the refusal is out of date
    kRefused,    // a limit is reached: answer HOLD_EXPIRED
    kNoHold,     // for Join only: the chunk has no hold
  };

  explicit HoldQueue(HoldLimits limits) : limits_(limits) {}

  // A request with the route `refused` was refused with CHUNK_FENCED because of this attempt. `cached` is the current
  // route for the request's key; null: none.
  Answer OnFenced(CollectionId collection, const routing::ChunkRoute& refused, MoveRef attempt,
                  const routing::ChunkRoute* cached, Request& request, MonotonicTime now);

  // A new request is about to be sent with `route`. If its chunk has a hold, the request joins it. Reads join only if a
  // read was refused, because reads are served between F and G.
  Answer Join(CollectionId collection, const routing::ChunkRoute& route, Request& request);

  // The routes have changed; `route_of` returns the route of a key, or null. Ends the holds of chunks that have a
  // greater token now. Also ends the holds of chunks whose range has changed: the refusal concerned only a part of the
  // chunk, and no message would end the hold for the rest.
  using RouteOf = std::function<const routing::ChunkRoute*(CollectionId, std::string_view)>;
  std::vector<Resumed> OnRoutes(const RouteOf& route_of);

  // Ends holds at their limit, answers requests at their deadline, and returns the requests to send as tests. Call it
  // every few milliseconds while open() is true.
  std::vector<Resumed> OnTime(MonotonicTime now);

  // Ends all holds with this answer.
  std::vector<Resumed> Clear(const absl::Status& status);

  bool open() const { return !holds_.empty(); }
  size_t holds() const { return holds_.size(); }
  int64_t requests() const { return requests_; }
  int64_t bytes() const { return bytes_; }
  // When the oldest hold began.
  std::optional<MonotonicTime> oldest() const;

 private:
  using ChunkKey = std::pair<CollectionId, std::string>;  // with range.min
  struct Hold {
    KeyRange range;  // of the chunk, by the current routes
    Token refused;
    MoveRef attempt;
    MonotonicTime began;
    MonotonicTime probed;
    bool reads = false;
    std::deque<Request> waiting;
  };

  Answer Enqueue(Hold& hold, Request& request);
  Request Dequeue(Hold& hold);
  void End(Hold& hold, const absl::Status& status, std::vector<Resumed>* out);

  const HoldLimits limits_;
  std::map<ChunkKey, Hold> holds_;
  // Chunks whose hold has reached its limit. Their requests no longer wait for this attempt.
  std::map<ChunkKey, std::pair<MoveRef, Token>> expired_;
  int64_t requests_ = 0;
  int64_t bytes_ = 0;
};

}  // namespace terrane::proxy
