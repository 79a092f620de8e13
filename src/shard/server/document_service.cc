#include "shard/server/document_service.h"

#include <functional>

#include "common/status.h"
#include "document/work_meter.h"
#include "frames/methods.h"
#include "rpc/transaction_errors.h"
#include "rpc/unary.h"
#include "shard/read/causal_read.h"
#include "shard/transaction/transaction_path.h"
#include "shard/write/write_brake.h"
#include "terrane/v1/shard.grpc.pb.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

namespace {

constexpr int kFewRanges = 100;  // for a search on the thread that has read its request

using grpc::CallbackServerContext;
using grpc::ServerUnaryReactor;

template <typename Request>
CallState StateOf(const rpc::Call& call, const Request& request) {
  CallState state{call.deadline(), [&call] { return call.cancelled(); }};
  if constexpr (requires { request.route(); }) state.user = request.route().user();
  return state;
}

// Runs the method on a worker.
template <typename Path, typename Method, typename Request, typename Response>
void RunLater(const Core& core, Path* path, Method method, const rpc::Call& call, const Request* request,
              Response* response, DoneCallback done) {
  const auto run = [=, &call] { (path->*method)(StateOf(call, *request), request, response, done); };
  if (!core.executor->Post(run)) done(Unavailable("too many requests are waiting here; try again"));
}

template <typename Request>
bool ChangesPage(const Request& request) {
  if constexpr (std::is_same_v<Request, v1::ShardWriteRequest>)
    return request.statements_size() == 1 && request.statements(0).scope() == v1::WriteStatement::ALL;
  return std::is_same_v<Request, v1::ShardModifyManyRequest>;
}

// Returns true if the request is a causal read that may have to wait, or a write that must wait for compactions. It then
// runs later.
template <typename Path, typename Method, typename Request, typename Response>
bool IsDelayed(const Core& core, Path* path, Method method, const rpc::Call& call, const Request* request,
               Response* response, const DoneCallback& done) {
  if constexpr (requires { request->read(); }) {
    if (!MayHaveToWait(core, request->read())) return false;
    CausalRead read = CausalRead::Of(*request);
    if (!MayHaveToWait(core, read)) return false;
    AwaitCauses(core, std::move(read), [=, &core, &call](const absl::Status& status) {
      status.ok() ? RunLater(core, path, method, call, request, response, done) : done(status);
    });
    return true;
  }
  constexpr bool kWrites = std::is_same_v<Path, WritePath> || std::is_same_v<Request, v1::ShardCommitRequest>;
  if (!kWrites || !core.brake->IsOn()) return false;
  // With what a write stores beyond its request, roughly.
  const size_t bytes = request->ByteSizeLong() + (ChangesPage(*request) ? 256 << 10 : 512);
  const std::chrono::nanoseconds delay = core.brake->Admit(bytes, core.clock->Now());
  if (delay.count() == 0) return false;
  core.timer->After(delay, [=, &core, &call] { RunLater(core, path, method, call, request, response, done); });
  return true;
}

// Records how long the request took since `begin`.
DoneCallback Measured(const Core& core, MonotonicTime begin, DoneCallback done) {
  return [&core, begin, done = std::move(done)](absl::Status status) {
    const auto lasted = std::chrono::duration_cast<std::chrono::microseconds>(core.clock->Now() - begin);
    core.counts->foreground_us.Record(static_cast<uint64_t>(lasted.count()));
    core.counts->paced_us.Record(static_cast<uint64_t>(lasted.count()));
    done(std::move(status));
  };
}

class DocumentService final : public v1::ShardDocuments::CallbackService {
 public:
  DocumentService(const Core* core, ReadPath* reads, WritePath* writes)
      : core_(*core), reads_(*reads), writes_(*writes) {}

  ServerUnaryReactor* Write(CallbackServerContext* context, const v1::ShardWriteRequest* request,
                            v1::ShardWriteResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::Write);
  }
  ServerUnaryReactor* Insert(CallbackServerContext* context, const v1::ShardInsertRequest* request,
                             v1::ShardInsertResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::Insert);
  }
  ServerUnaryReactor* Modify(CallbackServerContext* context, const v1::ShardModifyRequest* request,
                             v1::ShardModifyResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::Modify);
  }
  ServerUnaryReactor* ModifyUnsharded(CallbackServerContext* context, const v1::ShardModifyUnshardedRequest* request,
                                      v1::ShardModifyResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::ModifyUnsharded);
  }
  ServerUnaryReactor* ModifyMany(CallbackServerContext* context, const v1::ShardModifyManyRequest* request,
                                 v1::ShardModifyManyResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::ModifyMany);
  }
  ServerUnaryReactor* FindAndModify(CallbackServerContext* context, const v1::ShardFindAndModifyRequest* request,
                                    v1::ShardFindAndModifyResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::FindAndModify);
  }
  ServerUnaryReactor* Bulk(CallbackServerContext* context, const v1::ShardBulkRequest* request,
                           v1::ShardBulkResponse* response) override {
    return Run(context, request, response, writes_, &WritePath::Bulk);
  }
  ServerUnaryReactor* Get(CallbackServerContext* context, const v1::ShardGetRequest* request,
                          v1::ShardGetResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::Get);
  }
  ServerUnaryReactor* Scan(CallbackServerContext* context, const v1::ShardScanRequest* request,
                           v1::ShardScanResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::Scan);
  }
  ServerUnaryReactor* Sorted(CallbackServerContext* context, const v1::ShardSortedRequest* request,
                             v1::ShardSortedResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::Sorted);
  }
  ServerUnaryReactor* Count(CallbackServerContext* context, const v1::ShardCountRequest* request,
                            v1::ShardCountResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::Count);
  }
  ServerUnaryReactor* Explain(CallbackServerContext* context, const v1::ShardExplainRequest* request,
                              v1::ShardExplainResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::Explain);
  }
  ServerUnaryReactor* FindFirst(CallbackServerContext* context, const v1::ShardFindFirstRequest* request,
                                v1::ShardFindFirstResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::FindFirst);
  }
  ServerUnaryReactor* Aggregate(CallbackServerContext* context, const v1::ShardAggregateRequest* request,
                                v1::ShardAggregateResponse* response) override {
    return Run(context, request, response, reads_, &ReadPath::Aggregate);
  }
  ServerUnaryReactor* Evaluate(CallbackServerContext* context, const v1::ShardEvaluateRequest* request,
                               v1::ShardEvaluateResponse* response) override {
    return Run(context, request, response, *core_.transactions, &TransactionPath::Evaluate);
  }
  ServerUnaryReactor* Commit(CallbackServerContext* context, const v1::ShardCommitRequest* request,
                             v1::ShardCommitResponse* response) override {
    return Run(context, request, response, *core_.transactions, &TransactionPath::Commit);
  }
  ServerUnaryReactor* Prepare(CallbackServerContext* context, const v1::ShardPrepareRequest* request,
                              v1::ShardPrepareResponse* response) override {
    return Run(context, request, response, *core_.transactions, &TransactionPath::Prepare);
  }
  ServerUnaryReactor* Resolve(CallbackServerContext* context, const v1::ShardResolveRequest* request,
                              v1::ShardResolveResponse* response) override {
    return Run(context, request, response, *core_.transactions, &TransactionPath::Resolve);
  }
  ServerUnaryReactor* KeepLocks(CallbackServerContext* context, const v1::ShardLocksRequest* request,
                                v1::ShardLocksResponse* response) override {
    return RunAtOnce(context, request, response, &TransactionPath::KeepLocks);
  }
  ServerUnaryReactor* WrittenUntil(CallbackServerContext* context, const v1::ShardTimeRequest* request,
                                   v1::ShardTimeResponse* response) override {
    return RunAtOnce(context, request, response, &TransactionPath::WrittenUntil);
  }
  ServerUnaryReactor* CountCopies(CallbackServerContext* context, const v1::CountCopiesRequest* request,
                                  v1::CountCopiesResponse* response) override {
    return rpc::RunBlocking(context, core_.executor, [=, this](const rpc::Call&) -> absl::Status {
      TERRANE_RETURN_IF_ERROR(core_.proposer->ServingTerm().status());
      const replication::ReplicatedLog& log = *core_.proposer->log();
      response->set_position(request->position() != 0 ? request->position() : log.Committed().value());
      for (const replication::MemberStatus& member : log.Members()) {
        if (!member.voter) continue;
        response->set_voters(response->voters() + 1);
        if (member.match.value() >= response->position()) response->set_copies(response->copies() + 1);
      }
      return absl::OkStatus();
    });
  }

 private:
  template <typename Method, typename Request, typename Response>
  ServerUnaryReactor* RunAtOnce(CallbackServerContext* context, const Request* request, Response* response,
                                Method method) {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call&, rpc::Done done) {
      std::invoke(method, core_.transactions, CallState(), request, response, std::move(done));
    });
  }
  template <typename Path, typename Method, typename Request, typename Response>
  ServerUnaryReactor* Run(CallbackServerContext* context, const Request* request, Response* response, Path& path,
                          Method method) {
    return rpc::RunUnary(
        context, core_.executor,
        [this, request, response, &path, method, begin = core_.clock->Now()](const rpc::Call& call, rpc::Done done) {
          DoneCallback measured = Measured(core_, begin, std::move(done));
          if (IsDelayed(core_, &path, method, call, request, response, measured)) return;
          (path.*method)(StateOf(call, *request), request, response, std::move(measured));
        });
  }

  const Core& core_;
  ReadPath& reads_;
  WritePath& writes_;
};

// A larger request takes so much time that others should not wait for it.
constexpr size_t kSmallBytes = 16 << 10;

// An index or a limit may lead to few documents.
template <typename Request>
bool MayBeShort(const Request& request) {
  constexpr int kFewDocuments = 102;
  constexpr size_t kShortFilter = 1024;
  return (!request.filter().empty() || (request.limit() > 0 && request.limit() <= kFewDocuments)) &&
         request.filter().size() <= kShortFilter && request.skip() <= kFewDocuments &&
         request.others_size() < kFewRanges;
}

// Runs the method on this thread if it needs no disk.
template <typename Path, typename State, typename Request, typename Response>
void RunHere(const Core& core, Path* path, void (Path::*method)(State, const Request*, Response*, DoneCallback),
             const rpc::Call& call, const Request* request, Response* response, DoneCallback done) {
  CallState state = StateOf(call, *request);
  state.may_block = false;
  const document::WorkScope on_loop(document::WorkKind::kOnLoop);
  (path->*method)(state, request, response, [=, &core, &call, done = std::move(done)](absl::Status status) {
    const document::WorkScope of_caller(document::WorkKind::kRequest);  // nobody would repeat what `done` computes
    if (!absl::IsAborted(status) || rpc::MayRunAgain(status)) return done(std::move(status));
    response->Clear();
    RunLater(core, path, method, call, request, response, done);
  });
}

}  // namespace

std::unique_ptr<grpc::Service> MakeDocumentService(const Core* core, ReadPath* reads, WritePath* writes) {
  return std::make_unique<DocumentService>(core, reads, writes);
}

void AddDocumentMethods(const Core* core, ReadPath* reads, WritePath* writes, frames::Methods* methods) {
  // `here`: whether the request can run on the thread that has read it.
  const auto add = [&]<typename Path, typename State, typename Request, typename Response>(
                       Path* path, void (Path::*method)(State, const Request*, Response*, DoneCallback),
                       bool (*here)(const Request&)) {
    methods->Add<Request, Response>(
        [=](const rpc::Call& call, const Request* request, Response* response, rpc::Done done) {
          DoneCallback measured = Measured(*core, core->clock->Now(), std::move(done));
          if (IsDelayed(*core, path, method, call, request, response, measured)) return;
          if (here(*request)) return RunHere(*core, path, method, call, request, response, std::move(measured));
          RunLater(*core, path, method, call, request, response, std::move(measured));
        });
  };
  add(
      reads, &ReadPath::Get, +[](const v1::ShardGetRequest&) { return true; });
  add(
      reads, &ReadPath::Scan,
      +[](const v1::ShardScanRequest& request) { return MayBeShort(request) && request.resume().empty(); });
  add(
      reads, &ReadPath::Sorted,
      +[](const v1::ShardSortedRequest& request) { return MayBeShort(request) && !request.has_after(); });
  add(
      reads, &ReadPath::Count, +[](const v1::ShardCountRequest&) { return false; });
  add(
      reads, &ReadPath::Explain, +[](const v1::ShardExplainRequest&) { return false; });
  add(
      reads, &ReadPath::FindFirst, +[](const v1::ShardFindFirstRequest&) { return false; });
  add(
      reads, &ReadPath::Aggregate, +[](const v1::ShardAggregateRequest& request) {
        return request.pipeline().size() <= kSmallBytes && request.others_size() < kFewRanges &&
               request.resume().empty();
      });
  add(
      writes, &WritePath::Write, +[](const v1::ShardWriteRequest& request) {
        return request.statements_size() == 1 && request.statements(0).scope() == v1::WriteStatement::NAMED &&
               request.statements(0).update().size() <= kSmallBytes;
      });
  add(
      writes, &WritePath::Insert, +[](const v1::ShardInsertRequest& request) {
        return request.documents_size() == 1 && request.documents(0).document().size() <= kSmallBytes;
      });
  add(
      writes, &WritePath::Modify, +[](const v1::ShardModifyRequest& request) {
        // Without an id it searches, and that needs the disk.
        return !request.key().id().empty() && request.update().size() <= kSmallBytes;
      });
  add(
      writes, &WritePath::ModifyUnsharded, +[](const v1::ShardModifyUnshardedRequest&) { return false; });
  add(
      writes, &WritePath::ModifyMany, +[](const v1::ShardModifyManyRequest&) { return false; });
  add(
      writes, &WritePath::FindAndModify, +[](const v1::ShardFindAndModifyRequest& request) {
        return !request.key().id().empty() && request.update().size() <= kSmallBytes;
      });
  add(
      writes, &WritePath::Bulk, +[](const v1::ShardBulkRequest&) { return false; });
  add(
      core->transactions, &TransactionPath::Evaluate,
      +[](const v1::ShardEvaluateRequest& request) { return request.ByteSizeLong() <= kSmallBytes; });
  add(
      core->transactions, &TransactionPath::Commit,
      +[](const v1::ShardCommitRequest& request) { return request.ByteSizeLong() <= kSmallBytes; });
  add(
      core->transactions, &TransactionPath::Prepare,
      +[](const v1::ShardPrepareRequest& request) { return request.ByteSizeLong() <= kSmallBytes; });
  add(
      core->transactions, &TransactionPath::Resolve, +[](const v1::ShardResolveRequest&) { return true; });
  // These concern no documents, so they do not count for the shard's latency.
  const auto add_at_once = [&]<typename Request, typename Response>(
                               void (TransactionPath::*method)(CallState, const Request*, Response*, DoneCallback)) {
    methods->Add<Request, Response>([=](const rpc::Call&, const Request* request, Response* response, rpc::Done done) {
      std::invoke(method, core->transactions, CallState(), request, response, std::move(done));
    });
  };
  add_at_once(&TransactionPath::KeepLocks);
  add_at_once(&TransactionPath::WrittenUntil);
}

}  // namespace terrane::shard
