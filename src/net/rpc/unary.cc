#include "net/rpc/unary.h"

namespace terrane::rpc {
namespace {

class UnaryReactor final : public grpc::ServerUnaryReactor {
 public:
  explicit UnaryReactor(grpc::CallbackServerContext* context)
      : context_(context), call_(DeadlineOf(context->deadline()), StepTimeoutOf(*context)) {}
  Call& call() { return call_; }
  void End(const absl::Status& status) {
    AddTrailers(call_, context_);
    Finish(ToGrpc(call_.End(status)));
  }
  void OnCancel() override { call_.MarkCancelled(); }
  void OnDone() override { delete this; }

 private:
  grpc::CallbackServerContext* const context_;
  Call call_;
};

}  // namespace

void internal::AdmitAndRun(grpc::CallbackServerContext* context, Call* call, Executor* executor, Executor::Task run,
                           Done refuse) {
  Admit(context, call,
        [executor, run = std::move(run), refuse = std::move(refuse)](const absl::Status& admitted) mutable {
          if (!admitted.ok()) return refuse(admitted);
          if (executor == nullptr) return run();
          if (!executor->Post(std::move(run))) refuse(Unavailable("too many requests are waiting here; try again"));
        });
}

grpc::ServerUnaryReactor* RunUnary(grpc::CallbackServerContext* context, Executor* executor,
                                   std::function<void(const Call&, Done)> fn) {
  auto* reactor = new UnaryReactor(context);
  const auto end = [reactor](const absl::Status& status) { reactor->End(status); };
  internal::AdmitAndRun(
      context, &reactor->call(), executor, [reactor, end, fn = std::move(fn)] { fn(reactor->call(), end); }, end);
  return reactor;
}

grpc::ServerUnaryReactor* RunBlocking(grpc::CallbackServerContext* context, Executor* executor,
                                      std::function<absl::Status(const Call&)> fn) {
  return RunUnary(context, executor, [fn = std::move(fn)](const Call& call, const Done& done) { done(fn(call)); });
}

}  // namespace terrane::rpc
