#include "cluster/access/guard.h"

#include <utility>

#include "absl/hash/hash.h"
#include "cluster/access/needs.h"
#include "cluster/access/rights.h"
#include "cluster/access/view_reach.h"
#include "common/base/status.h"
#include "common/limits/request_settings.h"
#include "net/frames/frame.h"
#include "net/frames/loop.h"
#include "net/rpc/status.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/diagnostics.pb.h"
#include "terrane/v1/documents.pb.h"
#include "terrane/v1/transactions.pb.h"

namespace terrane::access {
namespace {

using google::protobuf::Message;
using Claim = frames::Origin::Claim;

// While requests queue up for the shards, a loop gathers events for this part of max_queue_time. The pause counts as
// time of its round, so it must stay far below that limit.
constexpr int kGatheringsInQueueTime = 10;

// All requests of Terrane are full messages.
const Message& RequestOf(const frames::Arrival& arrival) {
  return static_cast<const Message&>(*arrival.request);
}

// The same for all steps of a change of many documents, so that an operator can cancel it. 0: the request has no steps.
uint64_t IdOfSteps(const Message& request) {
  const v1::RetryId* retry = nullptr;
  if (request.GetDescriptor() == v1::UpdateManyRequest::descriptor())
    retry = &static_cast<const v1::UpdateManyRequest&>(request).retry();
  if (request.GetDescriptor() == v1::DeleteManyRequest::descriptor())
    retry = &static_cast<const v1::DeleteManyRequest&>(request).retry();
  if (retry == nullptr || retry->session().empty()) return 0;
  return absl::HashOf(retry->session(), retry->statement()) >> 12;
}

// A block lets such a request pass, like the getMore of a driver. Otherwise it could leave a change of many documents half done.
bool ResumesStatement(const Message& request) {
  return !TextOfField(request, request.GetDescriptor()->FindFieldByName("resume_token")).empty();
}

// Also whether it looks for the cause.
bool RecoversMetadata(const Message& request) {
  if (request.GetDescriptor() == v1::SurveyReplicasRequest::descriptor()) return true;
  if (request.GetDescriptor() == v1::RebuildMetadataRequest::descriptor()) return true;
  const auto* const inspect = dynamic_cast<const v1::InspectGroupRequest*>(&request);
  const auto* const recover = dynamic_cast<const v1::RecoverGroupRequest*>(&request);
  return (inspect != nullptr && inspect->shard().empty()) || (recover != nullptr && recover->shard().empty());
}

Operation OperationOf(const Message& request, const Rule& rule) {
  const bool json = rule.format != nullptr && request.GetReflection()->GetEnumValue(request, rule.format) != v1::BSON;
  return {.query = {.operation = rule.name,
                    .collection = TextOfField(request, rule.collection),
                    .filter = TextOfField(request, rule.filter),
                    .sort = TextOfField(request, rule.sort),
                    .is_json = json,
                    .update = TextOfField(request, rule.update)},
          .writes = (rule.actions & action::kWrites) != 0 || request.GetDescriptor() == v1::ApplyRequest::descriptor(),
          .limited = rule.kind == Rule::Kind::kData,
          .id = IdOfSteps(request)};
}

}  // namespace

Guard::Guard(Options options)
    : options_(std::move(options)),
      users_(options_.needs_certificate, Clock::System(), options_.login_mode),
      operations_(options_.limits),
      audit_(options_.audit_log),
      lagging_(Overloaded("requests arrive faster than this proxy can run them (max-queue-time)")),
      encoded_lagging_(frames::EncodeError(lagging_)),
      encoded_queue_(frames::EncodeError(Overloaded(kQueueIsTooLong))),
      encoded_full_(frames::EncodeError(
          Overloaded(StrCat(options_.limits.max_requests, " requests are running at this proxy (max-requests)")))) {}

bool Guard::IsPeer(const frames::Arrival& arrival) const {
  if (!arrival.may_be_peer) return false;
  // Only the metadata service knows the users. To recover it, the caller needs what a proxy needs to reach it.
  if (!users_.known() && RecoversMetadata(RequestOf(arrival))) return true;
  const frames::Origin& origin = *arrival.origin;
  const bool named = origin.certificate && origin.certificate->holder != frames::Holder::kUnnamed;
  return origin.claim != Claim::kClient && (named || options_.shares_address);
}

bool Guard::Ready(const frames::Arrival& arrival) const {
  return users_.known() || arrival.internal || IsPeer(arrival);
}

void Guard::AwaitReady(const frames::Call& call, const frames::Done& done) {
  options_.refresh(call, [this, done](const absl::Status& refreshed) {
    if (users_.known()) return done(absl::OkStatus());
    if (absl::IsFailedPrecondition(refreshed) || absl::IsPermissionDenied(refreshed))
      return done(FailedPrecondition("the metadata service refuses this proxy: ", MessageOf(refreshed)));
    done(Unavailable("this proxy has just started, and the metadata service does not answer: ", MessageOf(refreshed)));
  });
}

absl::StatusOr<SharedAccount> Guard::AccountFor(const frames::Arrival& arrival) const {
  if (IsPeer(arrival)) return AccountOfPeer(*arrival.origin);
  if (arrival.origin->claim == Claim::kPassedOn && users_.HasUsers())
    return absl::PermissionDeniedError("only a proxy of the cluster may pass a call on");
  return users_.Identify(arrival.origin);
}

absl::Status Guard::Enter(const frames::Arrival& arrival, frames::Call* call) {
  if (arrival.internal) return absl::OkStatus();
  // The proxy that passes a call on has checked and recorded it.
  if (arrival.origin->claim == Claim::kPassedOn && IsPeer(arrival)) return absl::OkStatus();
  const Message& request = RequestOf(arrival);
  const Message& statement = StatementIn(request);
  const Rule& rule = RuleFor(statement.GetDescriptor());
  if (rule.kind == Rule::Kind::kFree) return absl::OkStatus();
  const std::string_view client = arrival.origin->address;
  absl::StatusOr<SharedAccount> account = AccountFor(arrival);
  if (!account.ok()) return Refuse({"", client}, rule.name, account.status());
  const std::string_view user = (*account)->user.name();
  if (absl::Status right = Authorize(**account, users_, request); !right.ok())
    return Refuse({user, client}, rule.name, std::move(right));

  if (rule.kind == Rule::Kind::kCommand && options_.reads_of_view != nullptr) {
    const access::Require require = [&](const Need& need) { return (*account)->Check(need, rule.name); };
    if (absl::Status right = CheckNewSourceOfView((*account)->grants, request, options_.reads_of_view, require);
        !right.ok())
      return Refuse({user, client}, rule.name, std::move(right));
  }

  if (options_.writes_are_locked() && ChangesData(statement)) return Unavailable(kWritesAreLocked);
  Operation operation = OperationOf(statement, rule);
  if (operation.limited && blocks_.any() && !ResumesStatement(statement))
    TERRANE_RETURN_IF_ERROR(blocks_.Check(operation.query));
  operation.account = *std::move(account);
  operation.origin = arrival.origin;
  if (rule.kind != Rule::Kind::kCommand) {
    TERRANE_RETURN_IF_ERROR(Begin(std::move(operation), call));
    if (audits_access()) NoteAccessOf({user, client, call->id()}, statement);
    return absl::OkStatus();
  }
  const Effect effect = EffectOf(request, operation.account->grants);
  const auto audited = std::make_shared<AuditLog::Command>();
  operation.ended = [this, audited](const absl::Status& result) { audit_.Ended(std::move(*audited), result); };
  TERRANE_RETURN_IF_ERROR(Begin(std::move(operation), call));
  *audited = audit_.Began({user, client, call->id()}, rule.name, request, effect);
  if (audits_access()) NoteAccessOf({user, client, call->id()}, request);
  return absl::OkStatus();
}

absl::Status Guard::Enter(Operation operation, const Need& need, frames::Origin* origin, frames::Call* call) {
  if (operation.limited && LoopLagsBehind()) return Refuse({}, operation.query.operation, lagging_);
  absl::StatusOr<SharedAccount> account = users_.Identify(origin);
  if (!account.ok()) return Refuse({"", origin->address}, operation.query.operation, account.status());
  if (absl::Status right = (*account)->Check(need, operation.query.operation); !right.ok())
    return Refuse({(*account)->user.name(), origin->address}, operation.query.operation, std::move(right));
  if (operation.limited && blocks_.any() && !operation.explains)
    TERRANE_RETURN_IF_ERROR(blocks_.Check(operation.query));
  operation.account = *std::move(account);
  operation.origin = origin;
  return Begin(std::move(operation), call);
}

absl::Status Guard::Require(const frames::Call& call, const frames::Origin& origin, const Need& need,
                            std::string_view what) {
  const Account& account = *AccountOf(call);
  if (account.grants.Allow(need)) return absl::OkStatus();
  return Refuse({account.user.name(), origin.address, call.id()}, what, account.Check(need, what));
}

void Guard::NoteAccess(const Actor& actor, std::string_view what, const Need& need, std::set<std::string>* noted) {
  constexpr Actions kReachDocuments = action::kFind | action::kWrites | action::kDbHash;
  if ((need.actions & kReachDocuments) == 0 || need.kind == Need::Kind::kSomewhere) return;
  const std::string place = StrCat(need.database, need.collection.empty() ? "" : ".", need.collection);
  if (!noted->insert(place).second) return;
  if (options_.audited.Covers(need.database, need.collection)) audit_.Accessed(actor, what, place);
  if (options_.reads_of_view == nullptr) return;
  for (const std::string& source : options_.reads_of_view(place))
    NoteAccess(actor, what, {action::kFind, need.database, source}, noted);
}

void Guard::NoteAccessOf(const Actor& actor, const Message& statement) {
  const Rule& rule = RuleFor(statement.GetDescriptor());
  std::set<std::string> noted;
  if (rule.reads_documents)
    return NoteAccess(actor, rule.name, Need::On(TextOfField(statement, rule.collection), action::kFind), &noted);
  if (rule.actions == action::kAll || rule.kind == Rule::Kind::kCommand) return;
  const auto note = [&](const Need& need) {
    NoteAccess(actor, rule.name, need, &noted);
    return absl::OkStatus();
  };
  note(Need::On(TextOfField(statement, rule.collection), rule.actions)).IgnoreError();
  // For an account without rights, no check is skipped. The statement itself reports its mistakes.
  CheckContent(Account(), users_, statement, note).IgnoreError();
}

void Guard::NoteLogin(const Actor& actor, std::string_view mechanism) {
  if (options_.audited.logins) audit_.LoggedIn(actor, mechanism);
}

absl::Status Guard::Begin(Operation operation, frames::Call* call) {
  const std::string_view name = operation.query.operation;
  call->SetUserRoles(operation.account->rights);
  return Refuse({}, name, operations_.Begin(std::move(operation), call));
}

bool Guard::LoopLagsBehind() const {
  frames::Loop* const loop = frames::Loop::Current();
  return loop != nullptr && options_.limits.max_queue_time.count() > 0 &&
         loop->LagsBehind(options_.limits.max_queue_time);
}

const std::string* Guard::RefusalWhenOverloaded() {
  const std::string* refusal = nullptr;
  if (operations_.IsFull()) {
    refusal = &encoded_full_;
  } else if (operations_.QueueIsTooLong()) {
    refusal = &encoded_queue_;
    if (frames::Loop* const loop = frames::Loop::Current())
      loop->GatherFor(std::chrono::nanoseconds(options_.limits.max_queue_time) / kGatheringsInQueueTime);
  } else if (LoopLagsBehind()) {
    refusal = &encoded_lagging_;
  }
  if (refusal != nullptr) overloaded_.fetch_add(1, std::memory_order_relaxed);
  return refusal;
}

absl::StatusOr<Logins::Success> Guard::FinishLogin(std::string_view conversation, std::string_view message,
                                                   std::string_view client, std::string_view server) {
  std::string user;
  absl::StatusOr<Logins::Success> success = logins_.Finish(conversation, message, &user);
  if (const SharedAccount account = success.ok() ? users_.Find(user) : nullptr) {
    if (absl::Status allowed = account->CheckAddresses(client, server); !allowed.ok()) success = std::move(allowed);
  }
  if (success.ok()) NoteLogin({user, client}, success->mechanism);
  return success.ok() ? success : Refuse({user, client}, "Login", success.status());
}

absl::Status Guard::Refuse(const Actor& actor, std::string_view what, absl::Status why) {
  if (absl::IsUnavailable(why)) overloaded_.fetch_add(1, std::memory_order_relaxed);
  if (!absl::IsPermissionDenied(why) && !absl::IsUnauthenticated(why)) return why;
  (absl::IsPermissionDenied(why) ? denied_ : unauthenticated_).fetch_add(1, std::memory_order_relaxed);
  audit_.Refused(actor, what, why);
  return why;
}

void Guard::WriteMetrics(metrics::Page* page) const {
  int64_t failures = 0;
  for (const auto& [name, figures] : operations_.Ended()) {
    failures += figures.failures;
    const metrics::Labels labels = {{"operation", name}};
    page->Histogram("terrane_proxy_request_duration_seconds", "How long the requests of clients have taken.", labels,
                    figures.durations);
    page->Counter("terrane_proxy_request_errors_total", "Requests that have ended with an error.", labels,
                  figures.errors);
  }
  page->Counter("terrane_proxy_failed_requests_total",
                "Requests for documents that have failed through no fault of their client.", {}, failures);
  for (const auto& [reason, count] : {std::pair("login", unauthenticated_.load(std::memory_order_relaxed)),
                                      std::pair("role", denied_.load(std::memory_order_relaxed)),
                                      std::pair("overload", overloaded()), std::pair("blocked", blocks_.refused())}) {
    page->Counter("terrane_proxy_refused_requests_total", "Requests that the proxy has not begun.",
                  {{"reason", reason}}, count);
  }
  page->Gauge("terrane_proxy_running_requests", "Requests for documents that are running now.", {},
              operations_.running());
  page->Counter("terrane_proxy_slow_requests_total", "Requests that have taken longer than slow-request.", {},
                operations_.slow());
}

}  // namespace terrane::access
