// replSetInitiate. Each terrane-mongod begins as a cluster of its own. The one that gets the command invites the other
// members, which give up their unused clusters and start again as nodes of its cluster. The primary also invites a
// member whose directory was emptied.
#pragma once

#include <atomic>
#include <optional>
#include <thread>

#include "common/base/mutex.h"
#include "proxy/mongo/host.h"
#include "proxy/mongo/shared.h"
#include "server/mongod/dbpath.h"
#include "server/mongod/neighbours.h"
#include "server/mongod/settings.h"

namespace terrane::server::mongod {

// Thread-safe.
class ReplicaSet {
 public:
  // All must outlive this object. The gateway need not serve yet.
  ReplicaSet(const Settings* settings, Membership membership, node::Node* node, mongo::Shared* gateway);
  ~ReplicaSet() { Stop(); }

  // Call it when the gateway serves.
  void Start();
  // Also ends a running Initiate.
  void Stop();

  bool IsInitiated() const { return initiated_; }
  absl::Status Initiate(const std::vector<mongo::SetMember>& members);

 private:
  // Returns the host of this process, once all other members have agreed to join.
  absl::StatusOr<std::string> FindOwnHost(const std::vector<mongo::SetMember>& members) const;
  // The last two are as in Membership.
  absl::Status Invite(const std::string& host, std::string_view step, std::string_view members = "",
                      std::string_view replaces = "") const;
  void InviteAbsentMembers();
  absl::Status AnswerInvitation(const std::string& text);
  // Until there is a primary, and drivers see these members.
  absl::Status AwaitMembers(const std::vector<mongo::SetMember>& members, std::chrono::seconds limit) const;
  // Until the set outlasts the loss of a member, if it has enough of them.
  absl::Status AwaitVoters(int members) const;
  // The options in which all members must agree.
  std::string Terms() const;
  void LogIfPrimary();

  const Settings& settings_;
  node::Node& node_;
  mongo::Shared& gateway_;
  const std::string port_;
  const NeighbourSocket socket_;
  Mutex mutex_;
  Membership membership_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> starts_again_{false};  // changes under mutex_, but the thread must not wait for that to read it
  std::atomic<bool> initiated_;
  std::atomic<bool> was_primary_{false};
  std::atomic<bool> stops_{false};
  std::thread thread_;
};

}  // namespace terrane::server::mongod
