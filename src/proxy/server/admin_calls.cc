#include "proxy/server/admin_calls.h"

#include <algorithm>
#include <future>
#include <set>

#include "absl/strings/numbers.h"
#include "cluster/access/rights.h"
#include "common/limits/feature_level.h"
#include "net/rpc/any_method.h"
#include "net/rpc/leader_client.h"
#include "proxy/server/diagnostics_service.h"
#include "proxy/server/questions.h"
#include "proxy/server/quoted_values.h"
#include "proxy/server/visible_parts.h"
#include "terrane/v1/access.pb.h"
#include "terrane/v1/backup.pb.h"
#include "terrane/v1/cluster.pb.h"
#include "terrane/v1/placement.pb.h"
#include "terrane/v1/workload.pb.h"

namespace terrane::proxy {
namespace {

using google::protobuf::Message;

constexpr std::chrono::seconds kAdminDeadline{30};
constexpr std::chrono::hours kScanDeadline{1};  // for calls that read whole chunks
constexpr std::chrono::seconds kAdminAttempt{7};
constexpr std::chrono::hours kAllTheTime{24 * 365};  // so only the deadline limits the call

template <typename... Types>
bool IsOneOf(const Message& message) {
  return ((message.GetDescriptor() == Types::descriptor()) || ...);
}

// Whether a request may be sent again when its outcome is unknown.
bool MayBeRepeated(const Message& request) {
  // A second split would split a half. The others wait for shards, which may take longer than an attempt.
  if (IsOneOf<v1::SplitChunkRequest, v1::FinishUpgradeRequest, v1::StepDownRequest, v1::RemoveShardRequest,
              v1::CompactRequest>(request))
    return false;
  const google::protobuf::FieldDescriptor* const id = request.GetDescriptor()->FindFieldByName("request_id");
  return id == nullptr || !request.GetReflection()->GetString(request, id).empty();
}

// A copy that names the user exactly, as the metadata service needs it. Null: the request does, or has another type.
template <typename Request>
std::unique_ptr<Message> WithExactUser(const access::UserDirectory& users, const Message& request) {
  const auto* const given = dynamic_cast<const Request*>(&request);
  if (given == nullptr || given->has_database()) return nullptr;
  auto exact = std::make_unique<Request>(*given);
  const access::SharedAccount account = users.Resolve(given->name());
  exact->set_database(account == nullptr ? "" : account->user.database());
  if (account != nullptr) exact->set_name(access::ShortUserName(account->user));
  return exact;
}

absl::Status CancelOperation(access::Operations& operations, const access::Account& account, const std::string& text) {
  uint64_t id = 0;
  if (!absl::SimpleHexAtoi(text, &id))
    return InvalidArgument("id: expected 16 hex digits, as the list of operations has");
  return operations.Cancel(account, id);
}

}  // namespace

bool AdminCalls::IsLocal(const Message& request) {
  return IsOneOf<v1::StartLoginRequest, v1::FinishLoginRequest, v1::WhoAmIRequest, v1::ListOperationsRequest,
                 v1::CancelOperationRequest>(request);
}

absl::Status AdminCalls::Run(const frames::Call& call, std::string_view client, const Message& request,
                             Message* response) {
  if (IsLocal(request)) return RunLocal(call, client, request, response);
  if (Diagnostics::Takes(request)) return diagnostics_.Run(request, response);
  // The caller's own requests are in the figures, and those after a reset are not forgotten with it.
  if (IsOneOf<v1::ListQueriesRequest, v1::ListIndexUsesRequest, v1::ResetQueriesRequest, v1::BlockQueryRequest>(
          request))
    workload_.Report();
  TERRANE_RETURN_IF_ERROR(HideOrAudit(call, client, request, PassOnForUser(call, request, response), response));
  if (IsOneOf<v1::ResetQueriesRequest>(request)) LetAllProxiesReport();
  if (auto* const status = dynamic_cast<v1::StatusResponse*>(response)) complete_status_(status);
  if (IsOneOf<v1::UserChangeResponse, v1::RestoreUsersResponse, v1::DropCollectionResponse>(*response)) {
    // The next request at this proxy meets the change. If the refresh fails, the change arrives with the routes.
    const auto refreshed = std::make_shared<std::promise<void>>();
    refresher_.Refresh(call.DeadlineOr(kAdminDeadline), [refreshed](const absl::Status&) { refreshed->set_value(); });
    refreshed->get_future().wait();
  }
  return absl::OkStatus();
}

void AdminCalls::LetAllProxiesReport() {
  if (questions_ == nullptr) return workload_.Report();
  v1::ProxyQuestion question;
  question.set_report(true);
  v1::ProxyAnswers answers;
  const auto asked = std::make_shared<std::promise<void>>();
  questions_->Ask(question, /*all_proxies=*/true, &answers, [asked](const absl::Status&) { asked->set_value(); });
  asked->get_future().wait();
}

absl::Status AdminCalls::HideOrAudit(const frames::Call& call, std::string_view client, const Message& request,
                                     const absl::Status& result, Message* response) {
  const access::Account* const account = access::AccountOf(call);
  if (account == nullptr || (account->grants.Allow({access::action::kFind}) && !guard_.audits_access())) return result;
  const access::Rule& rule = access::RuleFor(request.GetDescriptor());
  std::set<std::string> noted;
  const MayShowValues may_show = [&](std::string_view place) {
    const access::Need need = access::Need::On(place, access::action::kFind);
    if (!account->grants.Allow(need)) return false;
    if (guard_.audits_access()) guard_.NoteAccess({account->user.name(), client, call.id()}, rule.name, need, &noted);
    return true;
  };
  const std::string_view place = access::TextOfField(request, rule.collection);
  if (result.ok()) HideQuotedValues(may_show, place, response);
  return HideQuotedValues(may_show, place, result);
}

void AdminCalls::HideInFinding(const frames::Call& call, std::string_view collection, Message* event) {
  const access::Account* const account = access::AccountOf(call);
  const MayShowValues may_show = [account](std::string_view place) {
    return account == nullptr || account->grants.Allow(access::Need::On(place, access::action::kFind));
  };
  HideQuotedValues(may_show, collection, event);
}

absl::Status AdminCalls::PassOnForUser(const frames::Call& call, const Message& request, Message* response) {
  const access::Account* const account = access::AccountOf(call);
  std::unique_ptr<Message> exact = WithExactUser<v1::UpdateUserRequest>(guard_.users(), request);
  if (exact == nullptr) exact = WithExactUser<v1::DropUserRequest>(guard_.users(), request);
  if (exact != nullptr && account != nullptr) {
    // The name may have meant another user when the guard looked.
    TERRANE_RETURN_IF_ERROR(access::Authorize(*account, guard_.users(), *exact));
    return PassOn(call, *exact, response);
  }
  const auto* const listing = dynamic_cast<const v1::ListCollectionsRequest*>(&request);
  if (listing != nullptr && account != nullptr && !SeesAllCollections(*account)) {
    v1::ListCollectionsRequest whole = *listing;
    // The metadata service refuses negative ones.
    whole.set_skip(std::min(whole.skip(), 0));
    whole.set_limit(std::min(whole.limit(), 0));
    TERRANE_RETURN_IF_ERROR(PassOn(call, whole, response));
    KeepVisible(*account, *listing, static_cast<v1::ListCollectionsResponse*>(response));
    return absl::OkStatus();
  }
  TERRANE_RETURN_IF_ERROR(PassOn(call, request, response));
  if (account == nullptr) return absl::OkStatus();
  if (auto* const users = dynamic_cast<v1::ListUsersResponse*>(response)) KeepVisible(*account, users);
  if (auto* const roles = dynamic_cast<v1::ListRolesResponse*>(response)) KeepVisible(*account, roles);
  return absl::OkStatus();
}

absl::Status AdminCalls::ListFindings(const frames::Call& call, const Message& request,
                                      std::vector<std::string>* findings) {
  constexpr size_t kMostFindings = 100;
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    findings->clear();
    context->AddMetadata(rpc::kPassedOnKey, "1");
    v1::CheckEvent event;
    return rpc::ReadMethod(channel.get(), context, request, &event, [&] {
      HideInFinding(call, access::TextOfField(request, access::RuleFor(request.GetDescriptor()).collection), &event);
      if (event.kind() == v1::CheckEvent::FINDING && findings->size() < kMostFindings)
        findings->push_back(event.text());
      return !call.cancelled();
    });
  };
  return metadata_.Call(call.DeadlineOr(kScanDeadline), attempt, kAllTheTime, /*repeatable=*/false);
}

absl::Status AdminCalls::PassOn(const frames::Call& call, const Message& request, Message* response) {
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    response->Clear();
    context->AddMetadata(rpc::kPassedOnKey, "1");
    return rpc::CallMethod(channel.get(), context, request, response);
  };
  const bool repeatable = MayBeRepeated(request);
  const MonotonicTime deadline =
      call.DeadlineOr(IsOneOf<v1::SplitChunkRequest, v1::CompactRequest>(request) ? kScanDeadline : kAdminDeadline);
  // A request that must not be repeated may use all the time until the deadline.
  return metadata_.Call(deadline, attempt, repeatable ? kAdminAttempt : kAllTheTime, repeatable);
}

absl::Status AdminCalls::RunLocal(const frames::Call& call, std::string_view client, const Message& request,
                                  Message* response) {
  if (const auto* const start = dynamic_cast<const v1::StartLoginRequest*>(&request)) {
    TERRANE_ASSIGN_OR_RETURN(const access::Logins::Challenge challenge, guard_.logins().Start(start->message()));
    auto& answer = static_cast<v1::StartLoginResponse&>(*response);
    answer.set_message(challenge.message);
    answer.set_conversation(challenge.conversation);
    return absl::OkStatus();
  }
  if (const auto* const finish = dynamic_cast<const v1::FinishLoginRequest*>(&request)) {
    TERRANE_ASSIGN_OR_RETURN(const access::Logins::Success success,
                             guard_.FinishLogin(finish->conversation(), finish->message(), client));
    auto& answer = static_cast<v1::FinishLoginResponse&>(*response);
    answer.set_message(success.message);
    answer.set_token(success.token);
    answer.set_valid_seconds(std::chrono::seconds(access::kTokenLifetime).count());
    return absl::OkStatus();
  }
  const access::Account* const account = access::AccountOf(call);
  if (account == nullptr) return FailedPrecondition("a proxy does not pass this call on");
  if (const auto* const cancel = dynamic_cast<const v1::CancelOperationRequest*>(&request))
    return CancelOperation(guard_.operations(), *account, cancel->id());
  if (auto* const me = dynamic_cast<v1::WhoAmIResponse*>(response)) {
    me->set_name(access::ShortUserName(account->user));
    if (!me->name().empty()) me->set_database(account->user.database());
    if (const uint32_t level = guard_.users().feature_level(); level >= kVersion02Level) me->set_feature_level(level);
    *me->mutable_roles() = account->user.roles();
    for (const std::string_view name : access::NamesOf(account->grants.On(""))) me->add_actions(std::string(name));
    return absl::OkStatus();
  }
  for (v1::Operation& operation : guard_.operations().List(*account)) {
    if (operation.id() != frames::RequestIdText(call.id()))
      *static_cast<v1::ListOperationsResponse*>(response)->add_operations() = std::move(operation);
  }
  return absl::OkStatus();
}

}  // namespace terrane::proxy
