#include "proxy/mongo/session/chosen_sessions.h"

#include <algorithm>
#include <set>

#include "net/rpc/scram.h"
#include "proxy/mongo/monitoring/proxy_questions.h"

namespace terrane::mongo {
namespace {

// Without those that are chosen by their names.
void ForEachChosenSession(Sessions& sessions, const v1::ProxyQuestion::Sessions& chosen,
                          const std::function<void(std::string_view, const Session&)>& visit) {
  if (chosen.all()) return sessions.ForEach(visit);
  std::set<std::string> wanted(chosen.users().begin(), chosen.users().end());
  for (const std::string& one : chosen.sessions()) {
    if (one.size() > sizeof(Session::Bytes)) wanted.insert(one);
  }
  if (wanted.empty()) return;
  sessions.ForEach([&](std::string_view name, const Session& session) {
    const std::string uid = rpc::Sha256(session.user);
    if (wanted.contains(uid) || wanted.contains(std::string(session.id.data(), session.id.size()) + uid))
      visit(name, session);
  });
}

}  // namespace

void DescribeChosenSessions(Shared& shared, const v1::ProxyQuestion::Sessions& chosen, v1::ProxyAnswer* answer) {
  const auto wall_of_zero = Clock::System()->Wall() - Clock::System()->Now();
  AnswerDocuments documents(answer);
  ForEachChosenSession(shared.sessions, chosen, [&](std::string_view, const Session& session) {
    Builder report = Object("_id", session.Lsid());
    report.Append("lastUse", Value::Date((wall_of_zero + session.used) / std::chrono::milliseconds(1)));
    if (!session.user.empty()) {
      const access::MongoName name = shared.proxy.guard->users().MongoNameOf(session.user);
      report.Append("user", Object("name", StrCat(name.user, "@", name.db)));
    }
    documents.Add(report);
  });
}

void KillChosenSessions(Shared& shared, const v1::ProxyQuestion::Sessions& chosen) {
  std::set<std::string> names(chosen.sessions().begin(), chosen.sessions().end());
  if (chosen.all()) {
    shared.proxy.transactions->EndSessions(std::nullopt);
  } else {
    ForEachChosenSession(shared.sessions, chosen, [&](std::string_view name, const Session&) { names.emplace(name); });
    for (const std::string& name : names) shared.proxy.transactions->EndSessions(name);
  }
  const auto is_chosen = [&](const std::string& name) { return chosen.all() ? !name.empty() : names.contains(name); };
  shared.cursors.KillIf([&](const Cursor& cursor) { return is_chosen(cursor.session); });
  if (shared.proxy.routes->Get()->compatibility() != Compatibility::kMongoDb) return;
  absl::flat_hash_set<uint64_t> running;
  VisitPeers(shared, [&](const Peer& peer) {
    // A commit keeps its answer, because its client could not tell otherwise whether it has taken effect.
    if (peer.command != nullptr && is_chosen(peer.command->session) && peer.command->name != "commitTransaction")
      running.insert(peer.command->call().id());
  });
  running.erase(chosen.spared_request());
  shared.proxy.guard->operations().CancelEach(running);
}

}  // namespace terrane::mongo
