#include "shard/server/change_service.h"

#include <algorithm>
#include <future>

#include "net/rpc/transaction_errors.h"
#include "net/rpc/unary.h"
#include "shard/read/change_page.h"
#include "shard/transaction/transaction_path.h"
#include "terrane/v1/changes.stubs.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr std::chrono::seconds kTimeToCloseTime(4);  // for two entries in a row

// As TransactionPath::CloseTime, but blocks.
absl::Status CloseTime(const Core& core, uint64_t time) {
  TERRANE_RETURN_IF_ERROR(core.proposer->ServingTerm().status());
  TERRANE_RETURN_IF_ERROR(core.proposer->CheckKnows(kTransactionsLevel, "change streams"));
  const auto ended = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> result = ended->get_future();
  core.transactions->CloseTime(time, [ended](const absl::Status& status) { ended->set_value(status); });
  if (result.wait_for(kTimeToCloseTime) == std::future_status::ready) return result.get();
  return Unavailable("the log of this replica makes no progress");
}

// Whether the transaction may commit at a time of the page.
bool MayCountInPage(const v1::ShardChangesRequest* request, const Prepared& prepared) {
  const auto is_wanted = [request](const v1::WriteEntry& part) {
    return std::binary_search(request->collections().begin(), request->collections().end(), part.collection_id());
  };
  const auto& parts = prepared.entry().parts();
  return prepared.time() <= request->until() && std::any_of(parts.begin(), parts.end(), is_wanted);
}

// As LookUpDocument.
absl::StatusOr<std::optional<std::string>> PresentVersion(const Core* core, CopyId copy, const v1::Change& change) {
  const auto is_owned = [&] {
    const std::shared_ptr<const Ownership> ownership = core->applier->View();
    const OwnedChunk* const chunk = ownership->At(copy, change.shard_key());
    return chunk != nullptr && chunk->state == ChunkState::kOwned;
  };
  absl::StatusOr<storage::CopyReferences> held = core->store->Reference(copy);
  if (!held.ok() || !is_owned()) return std::nullopt;
  TERRANE_ASSIGN_OR_RETURN(std::optional<std::string> found,
                           core->store->ViewForOneRead(*std::move(held), storage::Reach::kDisk)
                               ->GetDocument(copy, change.shard_key(), change.id()));
  if (!is_owned()) return std::nullopt;
  return std::move(found).value_or("");
}

RecentChanges::Times WatchedIn(const v1::WatchChangesRequest& request) {
  RecentChanges::Times after;
  for (const auto& watched : request.collections()) after[watched.collection_id()] = watched.after();
  return after;
}

absl::Status Report(const absl::StatusOr<RecentChanges::Times>& changed, v1::WatchChangesResponse* response) {
  if (!changed.ok()) return changed.status();
  for (const auto& [collection, time] : *changed) {
    v1::WatchChangesResponse::Changed& one = *response->add_changed();
    one.set_collection_id(collection);
    one.set_time(time);
  }
  return absl::OkStatus();
}

class ShardChangeService final : public v1::ShardChanges::CallbackService {
 public:
  ShardChangeService(const Core* core, Executor* workers) : core_(*core), workers_(workers) {}

  grpc::ServerUnaryReactor* Read(grpc::CallbackServerContext* context, const v1::ShardChangesRequest* request,
                                 v1::ShardChangesResponse* response) override {
    return rpc::RunUnary(context, workers_, [=, this](const rpc::Call& call, const rpc::Done& done) {
      if (call.cancelled()) return done(absl::CancelledError("the proxy has given up"));
      if (absl::Status open = CloseTime(core_, request->until()); !open.ok()) return done(open);
      const auto read = [=, this] { done(ReadClosed(*request, response)); };
      // The wait takes no worker, so that the streams of other collections continue.
      const auto later = [=, this](bool unlocked) {
        if (!unlocked) return done(rpc::DocumentLocked());
        if (!workers_->Post(read)) done(Unavailable("the server is overloaded or stopping"));
      };
      // Also when a stream opens: a backup then copies the documents, which must have all changes up to this time.
      if (!core_.transactions->AwaitUnlocked(std::bind_front(&MayCountInPage, request), later)) read();
    });
  }

  grpc::ServerUnaryReactor* Watch(grpc::CallbackServerContext* context, const v1::WatchChangesRequest* request,
                                  v1::WatchChangesResponse* response) override {
    RecentChanges* const recent = &core_.applier->recent_changes();
    if (request->until() != 0) {
      return rpc::RunBlocking(context, workers_, [=, this](const rpc::Call&) -> absl::Status {
        TERRANE_RETURN_IF_ERROR(CloseTime(core_, request->until()));
        return Report(recent->ChangedAfter(WatchedIn(*request)), response);
      });
    }
    return rpc::RunUnary(context, nullptr, [=](const rpc::Call& call, const rpc::Done& done) {
      recent->Await(
          request->caller(), WatchedIn(*request), [&call] { return call.cancelled(); },
          [response, done](const absl::StatusOr<RecentChanges::Times>& changed) { done(Report(changed, response)); });
    });
  }

 private:
  absl::Status ReadClosed(const v1::ShardChangesRequest& request, v1::ShardChangesResponse* response) const {
    TERRANE_ASSIGN_OR_RETURN(const uint64_t now, core_.proposer->ReadTime(0));
    response->set_now(now);
    response->set_position(core_.store->AppliedPosition().value());
    if (request.from() == 0) return absl::OkStatus();
    return ReadChangePage(*core_.store->View(), request, core_.shard, std::bind_front(&PresentVersion, &core_),
                          response);
  }

  const Core& core_;
  Executor* const workers_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeChangeService(const Core* core, Executor* workers) {
  return std::make_unique<ShardChangeService>(core, workers);
}

}  // namespace terrane::shard
