#include "proxy/route/routed_call.h"

#include "common/base/status.h"
#include "common/limits/feature_level.h"
#include "net/frames/errors.h"
#include "net/frames/loop.h"
#include "net/frames/missing_shards.h"
#include "net/frames/write_watch.h"
#include "net/rpc/status.h"
#include "net/rpc/unary.h"
#include "proxy/route/replaced.h"
#include "proxy/route/retry_decision.h"

namespace terrane::proxy {
namespace {

absl::Status ShuttingDown() {
  return Unavailable("this proxy is shutting down; send the request to another one");
}

// How often a request may be sent again without a pause after it was refused.
constexpr int kQuickRetries = 4;

// A request that was on so many connections when they broke may be the reason. It then travels alone.
constexpr int kBrokenTogether = 2;

// A shard gives up at most this long before the deadline (frames::AnswerTime).
constexpr std::chrono::milliseconds kLastMoment{50};

constexpr std::chrono::seconds kTimeForAProbe(1);
constexpr std::chrono::seconds kTimeAfterLock(10);
// A driver's read waits for a silent shard so many times the default deadline.
constexpr int kDeadlinesForSilence = 6;

// What the end of a read says about its replica.
ReplicaChoice::Outcome OutcomeOfRead(const absl::Status& status, std::chrono::milliseconds max_staleness) {
  using Outcome = ReplicaChoice::Outcome;
  constexpr std::chrono::seconds kUsualStaleness(10);
  if (status.ok()) return Outcome::kAnswered;
  if (absl::IsDeadlineExceeded(status)) return Outcome::kTimedOut;
  // A replica that is too stale for a strict read may be fresh enough for others.
  const bool is_strict = max_staleness.count() > 0 && max_staleness < kUsualStaleness;
  if (absl::IsCancelled(status) || (is_strict && rpc::ReasonOf(status) == v1::ErrorDetail::TOO_STALE))
    return Outcome::kUnknown;
  const NextMove move = Decide(status, rpc::DetailOf(status), /*repeatable=*/true, /*replicated=*/true);
  return move == NextMove::kOtherReplica ? Outcome::kRefused : Outcome::kAnswered;
}

}  // namespace

void CallsInFlight::Add(Transmission* transmission, const ShardLink* link, std::string leader) {
  Part& part = PartOf(transmission);
  std::lock_guard lock(part.mutex);
  part.transmissions.insert_or_assign(transmission, Place{link, std::move(leader)});
  if (cancelled_) transmission->TryCancel();
}

void CallsInFlight::Remove(Transmission* transmission) {
  Part& part = PartOf(transmission);
  std::lock_guard lock(part.mutex);
  part.transmissions.erase(transmission);
}

void CallsInFlight::CancelAtOtherLeaders(const ShardLink* link, std::string_view leader) {
  for (Part& part : parts_) {
    std::lock_guard lock(part.mutex);
    for (const auto& [transmission, place] : part.transmissions) {
      if (place.link == link && !place.leader.empty() && place.leader != leader) transmission->TryCancel();
    }
  }
}

bool CallsInFlight::BeginAbandoned() {
  abandoned_.Begin();
  if (!refuses_abandoned_ && !cancelled_) return true;
  abandoned_.End();
  return false;
}

void CallsInFlight::CancelAll() {
  cancelled_ = true;
  CancelRunning();
}

void CallsInFlight::CancelRunning() {
  for (Part& part : parts_) {
    std::lock_guard lock(part.mutex);
    for (const auto& [transmission, place] : part.transmissions) transmission->TryCancel();
  }
}

void RoutedCall::Start() {
  if (write_ && scope_.caller != nullptr) watch_ = scope_.caller->write_watch().get();
  if (watch_ != nullptr) began_ = environment_->clock->Now();
  if (missing_ != nullptr) {
    if (const auto patience = missing_->patience())
      deadline_ = std::min(deadline_, environment_->clock->Now() + *patience);
  } else if (!write_ && !has_transaction_ && caller_settings_ && caller_settings_->waivers.default_deadline &&
             !caller_settings_->has_deadline) {
    const MonotonicTime now = environment_->clock->Now();
    deadline_ = std::max<MonotonicTime>(deadline_, now + environment_->default_deadline);
    patient_until_ = now + kDeadlinesForSilence * environment_->default_deadline;
  }
  if (!has_transaction_) return Attempt();
  evaluated_ = std::make_unique<EvaluatedCall>(InTransaction::Of(*scope_.caller), scope_.collection, write_);
  evaluated_->Begin([self = shared_from_this()] { self->Attempt(); });
}

void RoutedCall::Abandon() {
  std::lock_guard lock(caller_mutex_);
  if (!has_ended_ && !std::exchange(abandoned_, true)) environment_->in_flight->abandoned().Begin();
}

bool RoutedCall::IsUnwanted() {
  std::lock_guard lock(caller_mutex_);
  return abandoned_ || (scope_.caller != nullptr && scope_.caller->cancelled());
}

void RoutedCall::Evaluate(uint16_t method, const google::protobuf::MessageLite& request,
                          const routing::DocumentNames& names, google::protobuf::MessageLite* response,
                          std::function<void(absl::Status)> then) {
  evaluated_->name_revision = name_revision_;
  if (absl::Status over = evaluated_->Wrap(route_, method, request, names, response); !over.ok()) return then(over);
  transmission_->Send(kEvaluate, evaluated_->request, &evaluated_->response, std::move(then));
}

void RoutedCall::Attempt() {
  // A request that came by gRPC or has waited is on a thread without connections for frames.
  if (environment_->frames != nullptr && !environment_->frames->HasPeersHere()) {
    return environment_->frames->Post([self = shared_from_this()] { self->Attempt(); });
  }
  const MonotonicTime now = environment_->clock->Now();
  if (IsUnwanted()) return End(CallEnd::kAnswered, absl::CancelledError("the caller went away"));
  if (environment_->in_flight->ended()) return End(CallEnd::kAnswered, ShuttingDown());
  if (now >= deadline_) {
    if (last_error_.ok()) last_error_ = absl::DeadlineExceededError("the deadline is over");
    return GiveUp();
  }
  if (by_name_) return Send(now);
  const auto map = environment_->table->Get();
  const routing::ChunkRoute* route = map->Find(scope_.collection, key_);
  frozen_ = map->FindFrozen(scope_.collection) != nullptr;
  if (frozen_ && (!scope_.may_read_frozen || in_transaction())) return End(CallEnd::kAnswered, CollectionReplaced());
  if (frozen_ && !write_) environment_->refresher->NoteOldRead(scope_.collection);
  const routing::CollectionRoutes* const collection = map->FindCollection(scope_.collection);
  const bool needs_name = scope_.name_revision && !scope_.may_read_frozen;
  const bool may_have_written = write_ && maybe_applied_ && !in_transaction();
  name_revision_ = collection != nullptr ? collection->name_revision : 0;
  const bool has_lost_name = collection != nullptr && needs_name && name_revision_ != scope_.name_revision;
  lacks_arrays_ = collection != nullptr && !has_lost_name && omits_arrays() && collection->may_have_arrays();
  if (has_lost_name || lacks_arrays_)
    return End(CallEnd::kAnswered, may_have_written ? RenamedWithoutAnswer() : NameIsOutdated());
  if (route == nullptr) {
    if (collection == nullptr && map->revision() > Revision(0)) {
      // The statement was planned with the old shard key. It must begin again.
      if (map->IsReplaced(scope_.collection)) {
        return End(CallEnd::kAnswered,
                   scope_.may_read_frozen && !in_transaction() ? FrozenCollectionIsGone() : CollectionReplaced());
      }
      if (needs_name && !may_have_written) return End(CallEnd::kAnswered, NameIsOutdated());
      return End(CallEnd::kAnswered,
                 rpc::WithReason(NotFound("the collection was dropped"), v1::ErrorDetail::NO_SUCH_COLLECTION));
    }
    last_error_ = Unavailable("the owner of the chunk is not known");
    return Refresh();
  }
  if (!Fits(*route)) return End(CallEnd::kReplan, absl::OkStatus());
  has_older_shards_ = !in_transaction() && map->feature_level() < kVersion03Level;
  route_ = *route;
  if (waits_for_moves_ && JoinHold()) return;
  Send(now);
}

void RoutedCall::Send(MonotonicTime now) {
  ShardLink* const before = std::exchange(link_, environment_->links->For(route_.shard));
  if (before != nullptr && before != link_) ForgetRound();
  if (missing_ != nullptr && missing_->Has(route_.shard)) return LeaveOut();
  const bool may_do_without_leader = !AnyReplica() && (missing_ != nullptr || AcceptsStale());
  endpoint_ = may_do_without_leader ? link_->LeaderOrSurvivor(now) : link_->Leader();
  sent_ = now;
  if (asked_read_ != nullptr && !stale_replica_.empty()) {
    endpoint_ = std::exchange(stale_replica_, "");
  } else if (AnyReplica() && !endpoint_.empty()) {
    if (replicas_tried_.empty()) Probe(now);
    endpoint_ = link_->WithChoice([&](ReplicaChoice& choice) {
      if (environment_->distance_of) choice.UpdateDistances(environment_->region, environment_->distance_of, now);
      return choice.Choose(endpoint_, replicas_tried_, Read());
    });
    if (endpoint_.empty() &&
        (!replicas_tried_.empty() || asked_read_ != nullptr || Read().regions().empty() || Read().or_leader())) {
      if (last_error_.ok()) last_error_ = Unavailable("no replica of shard ", route_.shard, " can be asked");
      return EndRound();
    }
    if (endpoint_.empty()) {
      return End(CallEnd::kAnswered,
                 rpc::WithReason(FailedPrecondition("shard ", route_.shard, " has no replica that fits the regions or ",
                                                    "tags of this read (terrane region list)"),
                                 v1::ErrorDetail::NO_REPLICA_IN_REGION));
    }
  }
  if (endpoint_.empty()) {
    last_error_ = Unavailable("no endpoint of shard ", route_.shard, " is known");
    return Refresh();
  }
  if (broken_connections_ >= kBrokenTogether) {
    own_stub_.reset();
    own_stub_ = environment_->links->OwnConnection(endpoint_);
    if (own_stub_ == nullptr) return Pause();  // too many have one
  }
  if (scope_.moment != nullptr) {
    const absl::StatusOr<Moment::Stamp> stamp = scope_.moment->Begin(route_.shard);
    if (!stamp.ok()) return End(CallEnd::kAnswered, stamp.status());
    stamp_ = *stamp;
  }
  transmission_.emplace(environment_->frames, link_, endpoint_, own_stub_.get(),
                        link_->replicated() ? std::min<MonotonicTime>(deadline_, now + attempt_timeout_) : deadline_);
  environment_->in_flight->Add(&*transmission_, link_, AnyReplica() ? "" : endpoint_);
  Transmit(&*transmission_, route_,
           [self = shared_from_this()](absl::Status status) { self->Answered(std::move(status)); });
}

void RoutedCall::Probe(MonotonicTime now) {
  const std::string endpoint = link_->WithChoice([&](ReplicaChoice& choice) { return choice.TakeProbe(now); });
  if (endpoint.empty()) return;
  const auto probe =
      std::make_shared<Transmission>(environment_->frames, link_, endpoint, nullptr, now + kTimeForAProbe);
  environment_->in_flight->abandoned().Begin();
  environment_->in_flight->Add(probe.get(), link_, "");
  const auto ended = [probe, environment = environment_, link = link_, endpoint, now,
                      max_staleness = MaxStaleness()](const absl::Status& status) {
    link->WithChoice([&](ReplicaChoice& choice) {
      choice.Note(endpoint, OutcomeOfRead(status, max_staleness), now, environment->clock->Now());
    });
    environment->in_flight->Remove(probe.get());
    environment->in_flight->abandoned().End();
  };
  TransmitCopy(probe.get(), route_, ended);
}

void RoutedCall::NoteRead(const absl::Status& status) {
  const MonotonicTime now = environment_->clock->Now();
  const ReplicaChoice::Outcome outcome = OutcomeOfRead(status, MaxStaleness());
  link_->WithChoice([&](ReplicaChoice& choice) {
    choice.Note(endpoint_, outcome, sent_, now);
    if (!status.ok() || now - sent_ < kFirstAttempt / 2) return;
    for (const std::string& earlier : replicas_tried_) choice.Excuse(earlier);
  });
}

void RoutedCall::AttemptAgain() {
  if (std::lock_guard lock(caller_mutex_); !abandoned_ && scope_.caller != nullptr) scope_.caller->NoteResent();
  Attempt();
}

void RoutedCall::End(CallEnd end, absl::Status status) {
  if (std::lock_guard lock(caller_mutex_); !std::exchange(has_ended_, true) && abandoned_)
    environment_->in_flight->abandoned().End();
  status = ForApplication(status);
  if (!in_transaction()) return Ended(end, std::move(status));
  status = evaluated_->End(std::move(status), /*has_same_collection=*/lacks_arrays_);
  if (!status.ok() || !evaluated_->HasChangedKey()) return Ended(end, std::move(status));
  evaluated_->InsertUnderNewKey(
      scope_, [self = shared_from_this(), end](absl::Status inserted) { self->Ended(end, std::move(inserted)); });
}

void RoutedCall::Answered(absl::Status status) {
  environment_->in_flight->Remove(&*transmission_);
  if (scope_.moment != nullptr) {
    const absl::Status held = scope_.moment->End(route_.shard, stamp_, status.ok() ? &Times() : nullptr);
    // The shard may be unable to show an old version through a new index.
    if (!held.ok() || rpc::ReasonOf(status) == v1::ErrorDetail::SNAPSHOT_UNAVAILABLE)
      return End(CallEnd::kAnswered, MomentPassed());
  }
  if (AnyReplica() && !SettlesFor(status)) NoteRead(status);
  shard_has_failed_ = false;
  if (frames::IsBroken(status)) ++broken_connections_;
  if (status.ok()) {
    if (!AnyReplica()) link_->Answered(endpoint_);
    if (watch_ != nullptr) watch_->NoteWritten(route_.shard);
    const absl::StatusOr<bool> accepted = in_transaction() ? evaluated_->Accept(route_) : true;
    if (std::lock_guard lock(caller_mutex_); !abandoned_ && scope_.caller != nullptr) {
      scope_.caller->AddWork(Work());
      scope_.caller->NoteWriteTime(WriteTime());
    }
    return accepted.value_or(true) ? End(CallEnd::kAnswered, accepted.status()) : Attempt();
  }
  maybe_applied_ = maybe_applied_ || MayBeApplied(status, rpc::DetailOf(status));
  // A write may have happened. The client repeats it with its RetryId.
  if (environment_->in_flight->ended()) {
    return End(CallEnd::kAnswered,
               write_ ? rpc::WithReason(ShuttingDown(), v1::ErrorDetail::OUTCOME_UNKNOWN) : ShuttingDown());
  }
  // The shard is shutting down, or another leader was announced. (If the application has cancelled, Attempt ends the
  // call.) If this becomes the final answer, kUnavailable tells the application to try again.
  const bool cancelled = absl::IsCancelled(status);
  if (cancelled) status = Unavailable("the request was interrupted: ", MessageOf(status));
  // The deadline has ended another wait for the same lock, and the earlier answer says more.
  if (absl::IsDeadlineExceeded(status) && rpc::ReasonOf(last_error_) == v1::ErrorDetail::DOCUMENT_LOCKED &&
      environment_->clock->Now() + kLastMoment >= deadline_) {
    return End(CallEnd::kAnswered, last_error_);
  }
  auto detail = rpc::DetailOf(status);
  last_error_ = status;
  const bool no_leader = detail && detail->reason() == v1::ErrorDetail::NOT_LEADER && detail->leader_endpoint().empty();
  if (no_leader && watch_ != nullptr && watch_->GivesUp(environment_->clock->Now() - began_))
    return End(CallEnd::kAnswered, status);
  // An open transaction may keep its lock for a minute, and a shard may need as long to get the old versions for a
  // snapshot. So may a step of the catalog that holds the writes of a collection. So only the client's own deadline, or
  // the end of the snapshot or step, ends these waits.
  const auto wait_longer = [&] {
    const bool waits_for_versions =
        detail && detail->reason() == v1::ErrorDetail::CHUNK_MOVING && (!write_ || in_transaction());
    if ((waits_for_versions || (detail && (detail->claim() != 0 || detail->held_by_step()))) && caller_settings_ &&
        !caller_settings_->has_deadline)
      deadline_ = std::max<MonotonicTime>(deadline_, environment_->clock->Now() + kTimeAfterLock);
  };
  // All requests may be repeated: every write carries a RetryId (document_service.h), or is an insert whose caller knows
  // that an earlier attempt may have inserted the documents.
  switch (Decide(status, detail, /*repeatable=*/true, link_->replicated())) {
    case NextMove::kReturn:
      // If a disk is full, operators need to know whose. The other errors concern the request, not the shard.
      return End(CallEnd::kAnswered,
                 absl::IsResourceExhausted(status) ? Annotate(status, StrCat("shard ", route_.shard)) : status);
    case NextMove::kLearnRoute:
      // A shard may leave out its own name.
      if (detail->route().shard().empty()) detail->mutable_route()->set_shard(route_.shard);
      environment_->table->Learn(detail->route());
      if (detail->route().token() > route_.token.value() && quick_retries_++ < kQuickRetries) return AttemptAgain();
      return Refresh();
    case NextMove::kRefreshRoute: {
      // A newer route may have arrived in the meantime.
      const auto map = environment_->table->Get();
      const routing::ChunkRoute* route = map->Find(scope_.collection, key_);
      if (route != nullptr && route->token > route_.token && quick_retries_++ < kQuickRetries) return AttemptAgain();
      return Refresh();
    }
    case NextMove::kHold:
      return Hold(status, detail);
    case NextMove::kAllowArrays:
      return AllowArrays();
    case NextMove::kPause:
      if (!waits_for_moves_ && detail->reason() == v1::ErrorDetail::CHUNK_MOVING)
        return End(CallEnd::kAnswered, status);
      wait_longer();
      return Pause();
    case NextMove::kSendAgain:
      if (write_) wait_longer();
      return AttemptAgain();
    case NextMove::kOtherReplica:
      last_error_ = Annotate(status, StrCat("shard ", route_.shard, " at ", endpoint_));
      if (rpc::NothingWasSent(status)) {
        no_connection_ = MessageOf(last_error_);
        no_connection_at_ = endpoint_;
      } else if (absl::IsDeadlineExceeded(status) && no_connection_at_ == endpoint_) {
        // The deadline has cut this attempt short, so the earlier error says more. But the outcome is that of this one.
        last_error_ = absl::Status(status.code(), StrCat(no_connection_, "; then ", MessageOf(status)));
      }
      // The replica may be paused, or the request may need more time.
      if (absl::IsDeadlineExceeded(status)) attempt_timeout_ *= 2;
      shard_has_failed_ = true;
      if (patient_until_ && rpc::NobodyAnswered(status) && !rpc::NobodyListens(status)) {
        const MonotonicTime later = environment_->clock->Now() + environment_->default_deadline;
        deadline_ = std::max(deadline_, std::min(later, *patient_until_));
      }
      return AnyReplica() ? AskAnotherReplica(status) : AskAnotherLeader(std::move(status), cancelled);
  }
}

void RoutedCall::AskAnotherLeader(absl::Status status, bool cancelled) {
  const bool is_silent = absl::IsDeadlineExceeded(status) || rpc::NobodyAnswered(status);
  if (is_silent && environment_->on_silence) environment_->on_silence();
  // kUnavailable makes the link look for another leader. The application still gets the original error.
  if (absl::IsDataLoss(status)) status = Unavailable("a damaged replica");
  const bool is_outage = !cancelled && link_->NoteNoLeader(endpoint_, status, environment_->clock->Now());
  const bool knows_leader = link_->Failed(endpoint_, status);
  if (is_outage && AcceptsStale()) {
    replicas_tried_ = link_->SilentReplicas();
    return AskForStale();
  }
  if (is_outage && missing_ != nullptr) return LeaveOut();
  if (knows_leader && quick_retries_++ < kQuickRetries) return AttemptAgain();
  // If the call was cancelled because another leader was announced (CancelAtOtherLeaders), send it there at once.
  if (cancelled && link_->Leader() != endpoint_ && quick_retries_++ < kQuickRetries) return AttemptAgain();
  Pause();
}

bool RoutedCall::SettlesFor(const absl::Status& status) {
  if (status.ok() || !AcceptsStale() || Read().max_staleness_ms() != 0 ||
      rpc::ReasonOf(status) != v1::ErrorDetail::TOO_STALE)
    return false;
  stale_replica_ = endpoint_;
  std::vector<std::string> tried = replicas_tried_;
  tried.push_back(endpoint_);
  const std::string leader = link_->Leader();
  return !link_->WithChoice([&](const ReplicaChoice& choice) { return choice.HasSound(leader, tried, Read()); });
}

void RoutedCall::AskAnotherReplica(const absl::Status& status) {
  replicas_tried_.push_back(endpoint_);
  const std::string leader = link_->Leader();
  const auto has_sound = [&](const ReplicaChoice& choice) { return choice.HasSound(leader, replicas_tried_, Read()); };
  if (!stale_replica_.empty() && !link_->WithChoice(has_sound)) return AskForStale();
  if (replicas_tried_.size() < link_->replicas()) return AttemptAgain();
  (void)link_->Failed(endpoint_, status);
  EndRound();
}

void RoutedCall::AskForStale() {
  asked_read_ = std::make_unique<v1::ReadOptions>(Read());
  v1::ReadOptions stale = Read();
  stale.set_mode(v1::FOLLOWER);
  stale.clear_whole_commits();
  if (stale.max_staleness_ms() == 0) stale.set_max_staleness_ms(INT64_MAX);
  SetRead(stale);
  AttemptAgain();
}

void RoutedCall::ForgetRound() {
  replicas_tried_.clear();
  stale_replica_.clear();
  if (asked_read_ != nullptr) SetRead(*std::exchange(asked_read_, nullptr));
}

void RoutedCall::EndRound() {
  ForgetRound();
  missing_ != nullptr ? LeaveOut() : Pause();
}

void RoutedCall::GiveUp() {
  missing_ != nullptr&& shard_has_failed_ ? LeaveOut() : End(CallEnd::kAnswered, last_error_);
}

void RoutedCall::LeaveOut() {
  missing_->Add(route_.shard);
  End(CallEnd::kLeftOut, absl::OkStatus());
}

HoldQueue::Request RoutedCall::HeldRequest() {
  return {deadline_, Bytes(), write_ || in_transaction(),
          [self = shared_from_this()](const absl::Status& status) { self->Resume(status); }};
}

bool RoutedCall::JoinHold() {
  if (std::exchange(probing_, false)) return false;
  HoldQueue::Request request = HeldRequest();
  switch (environment_->holds->Join(scope_.collection, route_, request)) {
    case HoldQueue::Answer::kHeld:
      return true;
    case HoldQueue::Answer::kRefused:
      Resume(rpc::WithReason(Unavailable("too many requests wait for a chunk that is being moved; try again"),
                             v1::ErrorDetail::HOLD_EXPIRED));
      return true;
    case HoldQueue::Answer::kSendAgain:
    case HoldQueue::Answer::kNoHold:
      return false;
  }
  return false;
}

void RoutedCall::Hold(const absl::Status& status, const std::optional<v1::ErrorDetail>& detail) {
  HoldQueue::Request request = HeldRequest();
  const MoveRef attempt{MigrationId(detail->migration_id()), terrane::Attempt(detail->attempt())};
  switch (environment_->holds->OnFenced(scope_.collection, route_, attempt, *environment_->table, key_, request)) {
    case HoldQueue::Answer::kHeld:
      return;
    case HoldQueue::Answer::kSendAgain:
    case HoldQueue::Answer::kNoHold:
      if (quick_retries_++ < kQuickRetries) return AttemptAgain();
      return Pause();
    case HoldQueue::Answer::kRefused:
      return End(CallEnd::kAnswered,
                 rpc::WithReason(Annotate(status, "held as long as allowed"), v1::ErrorDetail::HOLD_EXPIRED));
  }
}

void RoutedCall::Resume(const absl::Status& status) {
  if (!status.ok()) return End(CallEnd::kAnswered, status);
  probing_ = true;
  quick_retries_ = 0;
  AttemptAgain();
}

void RoutedCall::Refresh() {
  environment_->refresher->Refresh(deadline_, [self = shared_from_this()](const absl::Status& status) {
    if (!status.ok()) self->last_error_ = Annotate(self->last_error_, "the metadata service does not answer");
    self->Pause();
  });
}

void RoutedCall::AllowArrays() {
  brings_array_ = true;
  const auto map = environment_->table->Get();
  const routing::CollectionRoutes* const collection = map->FindCollection(scope_.collection);
  if (collection == nullptr || !environment_->allow_arrays) return Refresh();
  environment_->allow_arrays(collection->name, [self = shared_from_this()](const absl::Status& status) {
    if (!status.ok()) self->last_error_ = Annotate(self->last_error_, MessageOf(status));
    self->Refresh();
  });
}

void RoutedCall::Pause() {
  const auto pause = backoff_.Next(environment_->clock->Now(), deadline_);
  if (!pause) return GiveUp();
  environment_->timer->After(*pause, [self = shared_from_this()] { self->AttemptAgain(); });
}

}  // namespace terrane::proxy
