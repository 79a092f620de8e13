// Updates or deletes the matches that the proxy has listed, in their order. Each gets the retry record that a page would give
// it (page_run.cc).
#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "common/base/status.h"
#include "shard/write/many_run.h"
#include "shard/write/write_path.h"

namespace terrane::shard {
namespace v1 = terrane::v1;
namespace {

class ListedChange : public ManyRun {
 public:
  ListedChange(const Core* core, WaitingGroups* groups, CallState call, const v1::ShardWriteRequest* request)
      : ManyRun(core, groups, std::move(call), request, &request->route()) {}

  Task<> Run() {
    absl::Status status = Prepare();
    if (status.ok()) status = co_await ChangeTargets();
    co_return co_await Finished(std::move(status));
  }

  // After Run has succeeded.
  void Report(v1::ShardWriteResponse* response) const {
    v1::WriteResult& result = *response->add_results();
    result.set_done(true);
    const std::span<const Target> done = ReportTargets(&result, result.add_ranges(), response);
    result.set_listed_done(static_cast<int>(done.size()));
    if (!MayHaveKeyChanges()) return;
    for (size_t i = 0; i < done.size(); ++i) {
      if (!HasMissed(done[i])) continue;
      const v1::ListedMatch& listed = statement().listed(static_cast<int>(i));
      const std::optional<KeyChange> change = key_changes().LastDeparture(collection(), done[i].place);
      if (change && change->time > listed.arrived()) AddFollowed(*change, listed.follows(), &result);
    }
  }

 private:
  absl::Status CheckOwned() const override { return CheckRange(core_, route_, keys_, true); }

  absl::Status Prepare() {
    TERRANE_ASSIGN_OR_RETURN(keys_, RequestedRange(route_, &statement().range(), ""));
    TERRANE_RETURN_IF_ERROR(
        Admit(statement().kind() == v1::WriteStatement::DELETE ? 0 : statement().update().size() + 1));
    std::set<DocumentPlace> places;
    for (const v1::ListedMatch& listed : statement().listed()) {
      if (!keys_.Contains(listed.shard_key()) || listed.id().empty())
        return InvalidArgument("a listed document is not in the statement's range");
      // A document that the statement has followed from two keys finds no retry record in its own request.
      const auto [place, is_new] = places.emplace(listed.shard_key(), listed.id());
      TERRANE_RETURN_IF_ERROR(AddTarget({.place = *place, .follows = listed.follows(), .is_settled = !is_new}));
    }
    return absl::OkStatus();
  }

  KeyRange keys_;
};

}  // namespace

Task<> WritePath::RunListed(CallState call, const v1::ShardWriteRequest& request, v1::ShardWriteResponse* response) {
  const auto change = std::make_shared<ListedChange>(core_, &groups_, std::move(call), &request);
  TERRANE_CO_RETURN_IF_ERROR(co_await change->Run());
  change->Report(response);
  co_return absl::OkStatus();
}

}  // namespace terrane::shard
