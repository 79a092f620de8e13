#include "shard/server/document_service.h"

#include <functional>
#include <type_traits>

#include "common/base/status.h"
#include "document/work_meter.h"
#include "net/frames/methods.h"
#include "net/rpc/transaction_errors.h"
#include "net/rpc/unary.h"
#include "shard/transaction/transaction_path.h"
#include "shard/write/write_brake.h"
#include "terrane/v1/shard.stubs.h"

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

template <typename Path, typename Request>
constexpr bool kWrites = std::is_same_v<Path, WritePath> || std::is_same_v<Request, v1::ShardCommitRequest>;

// Returns true if the request is a write that must wait for compactions. It then runs later.
template <typename Path, typename Method, typename Request, typename Response>
bool IsDelayed(const Core& core, Path* path, Method method, const rpc::Call& call, const Request* request,
               Response* response, const DoneCallback& done) {
  if (!kWrites<Path, Request> || !core.brake->IsOn()) return false;
  // With what a write stores beyond its request, roughly.
  const size_t bytes = request->ByteSizeLong() + (ChangesPage(*request) ? 256 << 10 : 512);
  const std::chrono::nanoseconds delay = core.brake->Admit(bytes, core.clock->Now());
  if (delay.count() == 0) return false;
  core.timer->After(delay, [=, &core, &call] { RunLater(core, path, method, call, request, response, done); });
  return true;
}

// Records how long the request took since `begin`.
template <typename Path, typename Request>
DoneCallback Measured(const Core& core, MonotonicTime begin, DoneCallback done) {
  return [&core, begin, done = std::move(done)](absl::Status status) {
    const auto lasted = std::chrono::duration_cast<std::chrono::microseconds>(core.clock->Now() - begin);
    core.counts->foreground_us.Record(static_cast<uint64_t>(lasted.count()));
    RequestLatencies& paced = core.counts->paced;
    (kWrites<Path, Request> ? paced.writes_us : paced.reads_us).Record(static_cast<uint64_t>(lasted.count()));
    done(std::move(status));
  };
}

// These concern no documents. So they never wait, and do not count for the shard's latency.
template <typename Request>
constexpr bool kRunsAtOnce =
    std::is_same_v<Request, v1::ShardLocksRequest> || std::is_same_v<Request, v1::ShardTimeRequest>;

// As TERRANE_SHARD_METHODS names them.
struct ShardPaths {
  ReadPath* reads;
  WritePath* writes;
  TransactionPath* transactions;
};

class DocumentService final : public v1::ShardDocuments::CallbackService {
 public:
  DocumentService(const Core* core, ShardPaths paths) : core_(*core), paths_(paths) {}

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are names
#define TERRANE_SERVE_BY_GRPC(name, Request, Response, number, path)                                           \
  ServerUnaryReactor* name(CallbackServerContext* context, const v1::Request* request, v1::Response* response) \
      override {                                                                                               \
    return Run(context, request, response, paths_.path, &std::remove_pointer_t<decltype(paths_.path)>::name);  \
  }
  // NOLINTEND(bugprone-macro-parentheses)
  TERRANE_SHARD_METHODS(TERRANE_SERVE_BY_GRPC)
#undef TERRANE_SERVE_BY_GRPC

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
  template <typename Path, typename Method, typename Request, typename Response>
  ServerUnaryReactor* Run(CallbackServerContext* context, const Request* request, Response* response, Path* path,
                          Method method) {
    if constexpr (kRunsAtOnce<Request>) {
      return rpc::RunUnary(context, nullptr, [=](const rpc::Call&, rpc::Done done) {
        (path->*method)(CallState(), request, response, std::move(done));
      });
    } else {
      return rpc::RunUnary(context, core_.executor,
                           [=, this, begin = core_.clock->Now()](const rpc::Call& call, rpc::Done done) {
                             DoneCallback measured = Measured<Path, Request>(core_, begin, std::move(done));
                             if (IsDelayed(core_, path, method, call, request, response, measured)) return;
                             (path->*method)(StateOf(call, *request), request, response, std::move(measured));
                           });
    }
  }

  const Core& core_;
  const ShardPaths paths_;
};

// A larger request takes so much time that others should not wait for it.
constexpr size_t kSmallBytes = 16 << 10;

constexpr size_t kShortFilter = 1024;

// An index or a limit may lead to few documents.
template <typename Request>
bool MayBeShort(const Request& request) {
  constexpr int kFewDocuments = 102;
  return (!request.filter().empty() || (request.limit() > 0 && request.limit() <= kFewDocuments)) &&
         request.filter().size() <= kShortFilter && request.skip() <= kFewDocuments &&
         request.others_size() < kFewRanges;
}

template <typename Request, typename... Some>
constexpr bool kIsOneOf = (std::is_same_v<Request, Some> || ...);

// Whether the request can run on the thread that has read it.
template <typename Request>
bool MayRunHere(const Request& request) {
  if constexpr (kIsOneOf<Request, v1::ShardScanRequest>) {
    return MayBeShort(request) && request.resume().empty();
  } else if constexpr (kIsOneOf<Request, v1::ShardSortedRequest>) {
    return MayBeShort(request) && !request.has_after();
  } else if constexpr (kIsOneOf<Request, v1::ShardFindFirstRequest>) {
    return request.filter().size() <= kShortFilter && request.others_size() < kFewRanges && request.resume().empty() &&
           request.most_listed() == 0 && request.later_statements() == 0;
  } else if constexpr (kIsOneOf<Request, v1::ShardAggregateRequest>) {
    return request.pipeline().size() <= kSmallBytes && request.others_size() < kFewRanges && request.resume().empty();
  } else if constexpr (kIsOneOf<Request, v1::ShardWriteRequest>) {
    return request.statements_size() == 1 && request.statements(0).scope() == v1::WriteStatement::NAMED &&
           request.statements(0).update().size() <= kSmallBytes;
  } else if constexpr (kIsOneOf<Request, v1::ShardInsertRequest>) {
    return request.documents_size() == 1 && request.documents(0).document().size() <= kSmallBytes;
  } else if constexpr (kIsOneOf<Request, v1::ShardModifyRequest, v1::ShardFindAndModifyRequest>) {
    // Without an id it searches, and that needs the disk.
    return !request.key().id().empty() && request.update().size() <= kSmallBytes;
  } else if constexpr (kIsOneOf<Request, v1::ShardEvaluateRequest, v1::ShardCommitRequest, v1::ShardPrepareRequest>) {
    return request.ByteSizeLong() <= kSmallBytes;
  } else {
    return kIsOneOf<Request, v1::ShardGetRequest, v1::ShardResolveRequest>;
  }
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

template <typename Path, typename State, typename Request, typename Response>
void ServeInFrames(const Core* core, Path* path, void (Path::*method)(State, const Request*, Response*, DoneCallback),
                   frames::Methods* methods) {
  methods->Add<Request, Response>(
      [=](const rpc::Call& call, const Request* request, Response* response, rpc::Done done) {
        if constexpr (kRunsAtOnce<Request>) {
          (path->*method)(CallState(), request, response, std::move(done));
        } else {
          DoneCallback measured = Measured<Path, Request>(*core, core->clock->Now(), std::move(done));
          if (IsDelayed(*core, path, method, call, request, response, measured)) return;
          if (MayRunHere(*request)) return RunHere(*core, path, method, call, request, response, std::move(measured));
          RunLater(*core, path, method, call, request, response, std::move(measured));
        }
      });
}

}  // namespace

std::unique_ptr<grpc::Service> MakeDocumentService(const Core* core, ReadPath* reads, WritePath* writes) {
  return std::make_unique<DocumentService>(core, ShardPaths{reads, writes, core->transactions});
}

void AddDocumentMethods(const Core* core, ReadPath* reads, WritePath* writes, frames::Methods* methods) {
  const ShardPaths paths{reads, writes, core->transactions};
// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are names
#define TERRANE_SERVE_IN_FRAMES(name, Request, Response, number, path) \
  ServeInFrames(core, paths.path, &std::remove_pointer_t<decltype(paths.path)>::name, methods);
  // NOLINTEND(bugprone-macro-parentheses)
  TERRANE_SHARD_METHODS(TERRANE_SERVE_IN_FRAMES)
#undef TERRANE_SERVE_IN_FRAMES
}

}  // namespace terrane::shard
