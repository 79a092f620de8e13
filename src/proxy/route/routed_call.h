// Sends a request to the shard that owns a key, and repeats it until there is an answer or the deadline passes.
// Outdated routes, switches, changes of leaders and unknown outcomes are handled here. This header includes gRPC.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/routing/range_proto.h"
#include "cluster/routing/route_table.h"
#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/runtime/call_counter.h"
#include "common/runtime/task.h"
#include "common/runtime/timer.h"
#include "net/rpc/retry_policy.h"
#include "net/rpc/unary.h"
#include "proxy/route/answer_work.h"
#include "proxy/route/holds.h"
#include "proxy/route/moment.h"
#include "proxy/route/route_refresher.h"
#include "proxy/route/shard_links.h"
#include "proxy/route/transmission.h"
#include "proxy/transaction/evaluated_call.h"

namespace terrane::proxy {

// The running calls, so that they can be cancelled when the process ends or a shard's leader changes. Thread-safe.
class CallsInFlight {
 public:
  // `transmission` must stay valid until Remove. `leader` is the endpoint of the replica, if it was asked because it leads;
  // empty if any replica may answer.
  void Add(Transmission* transmission, const ShardLink* link, std::string leader);
  void Remove(Transmission* transmission);
  // Another replica leads the shard now. Cancels the calls that were sent to earlier leaders, which may be paused or
  // cut off. They are then sent again to the new leader.
  void CancelAtOtherLeaders(const ShardLink* link, std::string_view leader);
  // Cancels the running calls. Each is sent again, unless its request has ended.
  void CancelRunning();
  // Cancels all running and all later calls, because the proxy is shutting down.
  void CancelAll();
  bool ended() const { return cancelled_.load(std::memory_order_relaxed); }
  // The calls that no statement waits for. The proxy does, before it stops.
  CallCounter& abandoned() { return abandoned_; }
  // Counts one more of those. False: RefuseAbandoned was called, so it must not begin.
  bool BeginAbandoned();
  void RefuseAbandoned() { refuses_abandoned_ = true; }

 private:
  static constexpr size_t kParts = 8;
  struct Place {
    const ShardLink* link;
    std::string leader;
  };
  struct Part {
    std::mutex mutex;
    std::unordered_map<Transmission*, Place> transmissions;
  };
  Part& PartOf(Transmission* one) { return parts_[reinterpret_cast<uintptr_t>(one) / 64 % kParts]; }
  std::array<Part, kParts> parts_;
  std::atomic<bool> cancelled_{false};
  std::atomic<bool> refuses_abandoned_{false};
  CallCounter abandoned_{};
};

// What calls need. Owned by the proxy, which outlives them.
struct CallEnvironment {
  routing::RouteTable* table;
  ShardLinks* links;
  Holds* holds;
  RouteRefresher* refresher;
  Clock* clock;  // of all deadlines
  Timer* timer;
  CallsInFlight* in_flight;
  frames::PeerFinder* frames = nullptr;  // null: all requests travel by gRPC
  rpc::RetryPolicy retries;
  std::function<void()> on_silence = nullptr;  // a shard's presumed leader has not answered; may be null
  std::string region;                          // of this proxy; empty: unknown
  DistanceOf distance_of = nullptr;            // null: all replicas are equally near
  std::chrono::milliseconds default_deadline{10'000};
  // Sets v1::CollectionOptions::ARRAYS_ALLOWED for the collection with this name, and then calls back. Never blocks.
  std::function<void(const std::string&, std::function<void(absl::Status)>)> allow_arrays = nullptr;
};

// The request that a call belongs to.
struct CallScope {
  CollectionId collection;
  MonotonicTime deadline{};
  // The application's call, valid until it is answered. May be null.
  const rpc::Call* caller = nullptr;
  // The call may read the collection as it was when a resharding replaced it. That is linearizable only for a statement
  // that began before. An earlier answer from the same collection proves this.
  bool may_read_frozen = false;
  uint64_t writer = 0;  // see v1::WriteGate
  // Of the collection, when the statement has found it by its name. If the name gets another meaning, the call ends with
  // NameIsOutdated(), unless it `may_read_frozen`. nullopt: the call follows the collection under any name.
  std::optional<uint64_t> name_revision{};
  std::shared_ptr<Moment> moment{};  // null: the shard reads its present
  // As in v1::Route. If that no longer holds, the call ends as after a change of the name.
  bool omits_arrays = false;
};

enum class CallEnd {
  kAnswered,  // `status` is the answer
  // Nothing was sent, because the keys of the request lie in several chunks now. `status` is OK.
  kReplan,
  // The shard does not answer, and the read allows that (frames::MissingShards). `status` is OK, and the response empty.
  kLeftOut,
};

class RoutedCall : public std::enable_shared_from_this<RoutedCall> {
 public:
  virtual ~RoutedCall() = default;

  // Call these two before Start. The request goes to this shard, whatever it owns.
  void SendTo(std::string shard) {
    route_.shard = std::move(shard);
    by_name_ = true;
  }
  // The request joins no hold, and CHUNK_MOVING ends the call. For a transaction that has locks on other shards.
  void DoNotWaitForMoves() { waits_for_moves_ = false; }
  // For a write whose scope has no caller: it obeys this write concern all the same. Null: none.
  void Watch(frames::WriteWatch* watch) { watch_ = watch; }

  // Does not block. The call keeps itself alive until it ends.
  void Start();
  // For a read outside of a transaction, on any thread. The call no longer refers to its caller, and is not repeated.
  void Abandon();
  const CallScope& scope() const { return scope_; }

  // Whether a shard may have applied the request in an attempt that got an error. Read it when the call has ended.
  bool maybe_applied() const { return maybe_applied_; }

 protected:
  RoutedCall(const CallEnvironment* environment, CallScope scope, std::string key, bool write)
      : environment_(environment),
        scope_(std::move(scope)),
        key_(std::move(key)),
        write_(write),
        backoff_(environment->retries) {}

  // Sends the request with this route. `then` is called as Transmission::Send says.
  virtual void Transmit(Transmission* transmission, const routing::ChunkRoute& route,
                        std::function<void(absl::Status)> then) = 0;
  // Whether any replica may answer the request, which is then a read.
  virtual bool AnyReplica() const = 0;
  // For such a read: as Transmit, but sends a copy, whose answer is dropped. The copy may outlive this call.
  virtual void TransmitCopy(Transmission* transmission, const routing::ChunkRoute& route,
                            std::function<void(absl::Status)> then) = 0;
  // For such a read: how old the data may be. 0: as the shard chooses.
  virtual const v1::ReadOptions& Read() const = 0;
  virtual void SetRead(const v1::ReadOptions& read) = 0;
  std::chrono::milliseconds MaxStaleness() const { return std::chrono::milliseconds(Read().max_staleness_ms()); }
  // Whether all keys of the request lie in the route's range. The key given to the constructor does.
  virtual bool Fits(const routing::ChunkRoute& route) const = 0;
  virtual int64_t Bytes() const = 0;
  // What the shard has read for its answer.
  virtual SearchWork Work() const = 0;
  // As frames::Call::write_time.
  virtual uint64_t WriteTime() const = 0;
  virtual const v1::ReadTimes& Times() const = 0;
  // Called exactly once, on a thread of gRPC, a loop, the timer or a worker. Must not block. The status can be shown to
  // applications.
  virtual void Ended(CallEnd end, absl::Status status) = 0;

  // The caller of an abandoned read may be gone, so attempts use this copy.
  struct CallerSettings {
    rpc::Call::Waivers waivers;
    uint32_t user = 0;
    bool has_deadline = false;
  };
  const std::optional<CallerSettings>& caller_settings() const { return caller_settings_; }
  uint64_t request_id() const { return request_id_; }
  bool frozen() const { return frozen_; }
  uint64_t name_revision() const { return name_revision_; }
  bool omits_arrays() const { return scope_.omits_arrays && !scope_.may_read_frozen && !brings_array_; }
  bool has_older_shards() const { return has_older_shards_; }
  const Moment::Stamp& stamp() const { return stamp_; }
  bool in_transaction() const { return evaluated_ != nullptr; }
  // As Transmit, for a statement of a transaction.
  void Evaluate(uint16_t method, const google::protobuf::MessageLite& request, const routing::DocumentNames& names,
                google::protobuf::MessageLite* response, std::function<void(absl::Status)> then);

 private:
  static constexpr std::chrono::milliseconds kFirstAttempt{1000};

  bool IsUnwanted();
  void Attempt();
  void Send(MonotonicTime now);
  // Sends a copy of the read to a replica that is skipped, if that is due.
  void Probe(MonotonicTime now);
  void NoteRead(const absl::Status& status);
  // The next steps after a replica has failed: one that was asked as the leader, or as any replica.
  void AskAnotherLeader(absl::Status status, bool cancelled);
  void AskAnotherReplica(const absl::Status& status);
  bool AcceptsStale() const { return Read().or_stale() && !in_transaction(); }
  // Whether this read takes the answer of a replica that has just called itself too stale, because no other will answer.
  bool SettlesFor(const absl::Status& status);
  // Repeats the read at any replica, whatever the age of its data.
  void AskForStale();
  // No replica has answered such a read.
  void EndRound();
  // The next attempt may ask all replicas, as the client has asked.
  void ForgetRound();
  // The deadline is over.
  void GiveUp();
  void LeaveOut();
  void AttemptAgain();
  void Answered(absl::Status status);
  void Hold(const absl::Status& status, const std::optional<v1::ErrorDetail>& detail);
  // Returns true if the request waits in a hold, or the call has ended.
  bool JoinHold();
  HoldQueue::Request HeldRequest();
  void Resume(const absl::Status& status);
  void Refresh();
  void AllowArrays();
  void Pause();
  void End(CallEnd end, absl::Status status);

  const CallEnvironment* const environment_;
  const CallScope scope_;
  const std::string key_;
  const bool write_;
  MonotonicTime deadline_ = scope_.deadline;  // later while the call waits for an open transaction
  const uint64_t request_id_ = scope_.caller != nullptr ? scope_.caller->id() : 0;
  const std::optional<CallerSettings> caller_settings_ =
      scope_.caller == nullptr
          ? std::optional<CallerSettings>()
          : CallerSettings{scope_.caller->waivers(), scope_.caller->user(), scope_.caller->deadline().has_value()};
  const bool has_transaction_ = scope_.caller != nullptr && scope_.caller->attachment() != nullptr;
  const std::shared_ptr<frames::MissingShards> missing_ =
      !write_ && scope_.caller != nullptr ? scope_.caller->missing_shards() : nullptr;
  std::optional<MonotonicTime> patient_until_;  // set: a silent shard moves the deadline, up to this time
  std::mutex caller_mutex_;                     // for the next two, and while the caller of a read is used
  bool abandoned_ = false;
  bool has_ended_ = false;
  rpc::Backoff backoff_;
  std::unique_ptr<EvaluatedCall> evaluated_;  // null: the call is not in a transaction
  frames::WriteWatch* watch_ = nullptr;       // of the caller, for a write
  MonotonicTime began_{};                     // set if there is a watch
  bool maybe_applied_ = false;
  bool brings_array_ = false;  // a shard has refused it for that, so no document had one when the call began
  bool lacks_arrays_ = false;  // it has ended because its plan omits them
  bool by_name_ = false;
  bool waits_for_moves_ = true;
  bool frozen_ = false;            // route_ is one of a frozen collection
  bool has_older_shards_ = false;  // they wait for commits only if the read says so
  Moment::Stamp stamp_;            // of the current attempt
  int quick_retries_ = 0;
  std::vector<std::string> replicas_tried_;      // for a read that any of them may answer
  std::string stale_replica_;                    // one of those, which has only been too stale
  std::unique_ptr<v1::ReadOptions> asked_read_;  // set: the request now has other options, of AskForStale
  bool shard_has_failed_ = false;                // last_error_ is about its replicas, not about the request
  MonotonicTime sent_{};                         // the current attempt
  // Limit for one try, if the shard has several replicas. Longer after each try that timed out; otherwise slow requests
  // would never end.
  std::chrono::nanoseconds attempt_timeout_ = kFirstAttempt;
  bool probing_ = false;  // sent from a hold as a test, so it does not join the hold again
  routing::ChunkRoute route_;
  uint64_t name_revision_ = 0;  // in the map that route_ comes from
  ShardLink* link_ = nullptr;
  std::string endpoint_;
  int broken_connections_ = 0;           // while this request was on them
  std::shared_ptr<ShardStub> own_stub_;  // a connection for this request alone; null: it travels with others
  std::optional<Transmission> transmission_;
  absl::Status last_error_;
  std::string no_connection_;  // what the last attempt said that could not connect, and where that was
  std::string no_connection_at_;
};

// The methods of a shard: kGet, kScan and so on. The types select the right overload of each.
#define TERRANE_NAME_METHOD(name, Request, Response, number, path) \
  inline constexpr ShardMethod<v1::Request, v1::Response> k##name = &ShardStub::Async::name;
TERRANE_SHARD_METHODS(TERRANE_NAME_METHOD)
#undef TERRANE_NAME_METHOD
inline constexpr ShardMethod<v1::CountCopiesRequest, v1::CountCopiesResponse> kCountCopies =
    &ShardStub::Async::CountCopies;

inline void ToProto(CollectionId collection, const routing::ChunkRoute& route, v1::Route* wire) {
  wire->set_collection_id(collection.value());
  wire->set_copy_id(route.copy.value());
  wire->set_token(route.token.value());
  wire->set_shard(route.shard);
  routing::ToProto(route.range, wire->mutable_range());
}

// A call with its request and response. `key` determines the shard.
template <typename Request, typename Response>
class ShardCall final : public RoutedCall {
 public:
  using Method = ShardMethod<Request, Response>;
  using FitsFn = std::function<bool(const routing::ChunkRoute&)>;
  using Then = std::function<void(CallEnd, absl::Status, ShardCall&)>;

  ShardCall(const CallEnvironment* environment, CallScope scope, std::string key, bool write, Method method)
      : RoutedCall(environment, std::move(scope), std::move(key), write), method_(method) {}

  Request request;
  Response response;
  FitsFn fits;  // null: always true
  Then then;    // required

  // In the place of `then` and Start, for a coroutine that owns the call. False: CallEnd::kReplan.
  auto Await() {
    return Callback<absl::StatusOr<bool>>([this](auto resume) {
      then = [resume](CallEnd end, absl::Status status, ShardCall&) {
        resume(status.ok() ? absl::StatusOr<bool>(end == CallEnd::kAnswered) : std::move(status));
      };
      Start();
    });
  }

 protected:
  void Transmit(Transmission* transmission, const routing::ChunkRoute& route,
                std::function<void(absl::Status)> done) override {
    SetRoute(route);
    response.Clear();
    if (in_transaction()) {
      return Evaluate(frames::kMethodOf<Request>, request, routing::NamedDocuments(request), &response,
                      std::move(done));
    }
    transmission->Send(method_, request, &response, std::move(done));
  }
  bool AnyReplica() const override {
    if constexpr (requires { request.read(); }) return request.read().mode() == v1::FOLLOWER && !in_transaction();
    return false;
  }
  void TransmitCopy(Transmission* transmission, const routing::ChunkRoute& route,
                    std::function<void(absl::Status)> done) override {
    if constexpr (requires { request.read(); }) {
      SetRoute(route);
      const auto copy = std::make_shared<std::pair<Request, Response>>(request, Response());
      transmission->Send(method_, copy->first, &copy->second,
                         [copy, done = std::move(done)](absl::Status status) { done(std::move(status)); });
    }
  }
  const v1::ReadOptions& Read() const override {
    if constexpr (requires { request.read(); }) return request.read();
    return v1::ReadOptions::default_instance();
  }
  void SetRead(const v1::ReadOptions& read) override {
    if constexpr (requires { request.read(); }) *request.mutable_read() = read;
  }
  bool Fits(const routing::ChunkRoute& route) const override { return !fits || fits(route); }
  int64_t Bytes() const override { return request.ByteSizeLong(); }
  SearchWork Work() const override { return WorkFor(scope().collection, response); }
  uint64_t WriteTime() const override {
    if constexpr (requires { response.write_time(); }) return response.write_time();
    return 0;
  }
  const v1::ReadTimes& Times() const override {
    if constexpr (requires { response.times(); }) return response.times();
    return v1::ReadTimes::default_instance();
  }
  void Ended(CallEnd end, absl::Status status) override {
    Then last = std::move(then);
    then = nullptr;
    if (end == CallEnd::kLeftOut) response.Clear();
    last(end, std::move(status), *this);
  }

 private:
  void SetRoute(const routing::ChunkRoute& route) {
    ToProto(scope().collection, route, request.mutable_route());
    if (frozen()) request.mutable_route()->set_frozen(true);
    request.mutable_route()->set_writer(scope().writer);
    request.mutable_route()->set_name_revision(name_revision());
    request.mutable_route()->set_omits_arrays(omits_arrays());
    if (const auto& caller = caller_settings()) {
      if (caller->waivers.validator) request.mutable_route()->set_skips_validator(true);
      request.mutable_route()->set_allows_missing_key(caller->waivers.shard_key);
      request.mutable_route()->set_fills_timestamps(caller->waivers.empty_timestamps);
      request.mutable_route()->set_checks_ids(!caller->waivers.equal_ids);
      request.mutable_route()->set_user(caller->user);
    }
    if constexpr (requires { request.read(); }) {
      if (has_older_shards() && request.read().mode() != v1::FOLLOWER) request.mutable_read()->set_whole_commits(true);
    }
    if (scope().moment != nullptr) {
      request.mutable_route()->set_moment(stamp().time);
      request.mutable_route()->set_known_until(stamp().known_until);
    }
    request.mutable_route()->set_request(request_id());
  }

  const Method method_;
};

}  // namespace terrane::proxy
