#include "proxy/mongo/admin.h"

#include <optional>
#include <string>
#include <utility>

#include "cluster/access/needs.h"
#include "cluster/access/rights.h"
#include "cluster/access/view_reach.h"
#include "net/rpc/any_method.h"
#include "proxy/mongo/catalog/uncommitted.h"

namespace terrane::mongo {

using google::protobuf::Message;

namespace {

absl::Status RequireForStep(const Command& command, const Message& request) {
  TERRANE_RETURN_IF_ERROR(command.RequireForContent(request));
  const auto map = command.shared.proxy.routes->Get();
  const access::ReadsOfView reads_of_view = [&map](const std::string& name) -> std::vector<std::string> {
    const routing::CollectionRoutes* const routes = map->FindCollection(name);
    if (routes == nullptr || routes->options == nullptr) return {};
    return {routes->options->reads().begin(), routes->options->reads().end()};
  };
  return access::CheckNewSourceOfView(command.account().grants, request, reads_of_view,
                                      [&command](const access::Need& need) { return command.Require(need); });
}

void NoteAccessOfStep(const Command& command, const Message& request) {
  const access::Rule& rule = access::RuleFor(request.GetDescriptor());
  if (rule.reads_documents)
    command.NoteAccess(access::Need::On(access::TextOfField(request, rule.collection), access::action::kFind));
}

Task CallAdminWithin(const frames::Call& within, Command& command, Message& request, Message* response) {
  rpc::FillRequestId(&request);
  access::Guard& guard = *command.shared.proxy.guard;
  const access::Rule& rule = access::RuleFor(request.GetDescriptor());
  const access::Actor actor{command.user(), command.peer.origin.address, command.call().id()};
  const bool changes = rule.kind == access::Rule::Kind::kCommand;
  if (changes) {
    const access::Require require = [&command](const access::Need& need) { return command.Require(need); };
    TERRANE_CO_RETURN_IF_ERROR(access::CheckCommandOnPositions(command.account().grants, request, require));
    NoteAccessOfStep(command, request);
  }
  const std::function<absl::Status()> call = [&] {
    std::optional<access::AuditLog::Command> audited;
    if (changes)
      audited = guard.audit().Began(actor, rule.name, request, access::EffectOf(request, command.account().grants));
    absl::Status status = command.shared.proxy.admin->Run(within, actor.client, request, response);
    if (audited) guard.audit().Ended(*std::move(audited), status);
    return status;
  };
  if (proxy::AdminCalls::IsLocal(request)) co_return call();
  co_return co_await command.OnWorker(call);
}

}  // namespace

Task CallAdmin(Command& command, Message& request, Message* response) {
  // Dispatch has checked the right to the command, and that covers the steps on its way.
  if (access::RuleFor(request.GetDescriptor()).kind == access::Rule::Kind::kCommand)
    TERRANE_CO_RETURN_IF_ERROR(RequireForStep(command, request));
  co_return co_await CallAdminWithin(command.call(), command, request, response);
}

Task CallAdminAsProxy(Command& command, Message& request, Message* response) {
  const frames::Call of_proxy(Clock::System()->Now() + command.shared.proxy.default_deadline);
  co_return co_await CallAdminWithin(of_proxy, command, request, response);
}

Task ListFindings(Command& command, const Message& request, std::vector<std::string>* findings) {
  NoteAccessOfStep(command, request);
  const std::function<absl::Status()> list = [&] {
    return command.shared.proxy.admin->ListFindings(command.call(), request, findings);
  };
  co_return co_await command.OnWorker(list);
}

Task RefreshRoutes(Command& command) {
  const proxy::Entrance& proxy = command.shared.proxy;
  co_return co_await CallbackOnLoop([&](frames::Done done) {
    const MonotonicTime deadline = command.DeadlineOr(proxy.default_deadline);
    if (command.call().waivers().newest_names) return proxy.refresher->RefreshUnlessAway(deadline, std::move(done));
    proxy.refresher->Refresh(deadline, std::move(done));
  });
}

Task ChangeCollections(Command& command, Message& request, Message* response) {
  TERRANE_CO_RETURN_IF_ERROR(co_await CallAdmin(command, request, response));
  // The change is made. If the refresh fails, the routes arrive later.
  const absl::Status refreshed = co_await RefreshRoutes(command);
  refreshed.IgnoreError();
  co_return absl::OkStatus();
}

absl::Status CheckNewName(std::string_view name) {
  if (!name.starts_with("config.")) return CheckNamespace(name);
  return Error(Code::kInvalidNamespace, "the database config shows the cluster, and cannot be changed");
}

Task CreateUnsharded(Command& command) {
  TERRANE_CO_RETURN_IF_ERROR(CheckNewName(command.collection));
  v1::CreateUnshardedRequest request;
  v1::CreateCollectionResponse response;
  request.set_name(command.collection);
  request.set_unlisted_until_ms(UnlistedUntil(command));
  uint64_t step = 0;
  TERRANE_CO_RETURN_IF_ERROR(co_await JoinStep(command, &step));
  request.set_step(step);
  const absl::Status status = co_await CallAdmin(command, request, &response);
  if (status.ok()) co_return co_await NoteCreation(command, /*is_new=*/true);
  co_return absl::IsInvalidArgument(status) ? WithCode(status, Code::kInvalidNamespace) : status;
}

Task Open(Command& command, IfMissing if_missing, std::shared_ptr<const proxy::OpenCollection>* collection) {
  constexpr int kMostCreations = 10;
  const proxy::Entrance& proxy = command.shared.proxy;
  for (int creations = 0;; ++creations) {
    absl::Status status = co_await CallbackOnLoop([&](frames::Done done) {
      proxy.catalog->OpenFor(
          &command.call(), command.collection, command.DeadlineOr(proxy.default_deadline),
          [&, done = std::move(done)](auto opened) {
            *collection = opened.value_or(nullptr);
            // A statement that creates its collection has not read that it is missing.
            const bool reads = command.transaction != nullptr && if_missing == IfMissing::kFail;
            done(reads ? command.transaction->NoteOpened(command.collection, opened) : opened.status());
          });
    });
    if (if_missing == IfMissing::kCreate && status.ok() && creations < kMostCreations && MustContest(command)) {
      TERRANE_CO_RETURN_IF_ERROR(co_await Contest(command));
      continue;
    }
    if (if_missing == IfMissing::kFail || !IsMissingCollection(status) || creations == kMostCreations) co_return status;
    status = co_await CreateUnsharded(command);
    // Another client may create or drop the collection at the same time.
    if (!status.ok() && !absl::IsAlreadyExists(status) && !absl::IsAborted(status)) co_return status;
  }
}

bool WasReplaced(Command& command, const absl::Status& error) {
  return IsMissingCollection(error) &&
         command.shared.proxy.routes->Get()->FindCollection(command.collection) != nullptr &&
         Clock::System()->Now() < command.began + command.shared.proxy.default_deadline;
}

bool HasGone(const Command& command, const proxy::OpenCollection& collection, const absl::Status& error) {
  return IsMissingCollection(error) ||
         (absl::IsUnavailable(error) && command.shared.proxy.routes->Get()->IsReplaced(collection.id));
}

std::shared_ptr<const v1::CollectionOptions> KnownOptions(const Command& command) {
  const auto map = command.shared.proxy.routes->Get();
  const routing::CollectionRoutes* const routes = map->FindCollection(command.collection);
  if (routes != nullptr && routes->options != nullptr) return routes->options;
  return {std::shared_ptr<void>(), &v1::CollectionOptions::default_instance()};
}

absl::Status RefuseView(const Command& command) {
  if (!KnownOptions(command)->has_view_on()) return absl::OkStatus();
  return Error(Code::kCommandNotSupportedOnView, "Namespace ", command.collection, " is a view, not a collection");
}

}  // namespace terrane::mongo
