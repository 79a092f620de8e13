#include "server/node/founding.h"

#include <algorithm>
#include <atomic>

#include "absl/strings/str_split.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "common/runtime/process.h"
#include "net/rpc/any_method.h"
#include "net/rpc/channel.h"
#include "net/rpc/unary.h"
#include "terrane/v1/founding.stubs.h"

namespace terrane::node {
namespace {

constexpr char kPromiseFile[] = "promise";
constexpr std::chrono::seconds kTimeToGreet(1);
constexpr std::chrono::seconds kTimeToPromise(5);

absl::StatusOr<v1::PromiseRequest> LoadPromise(const std::filesystem::path& directory) {
  v1::PromiseRequest promise;
  const absl::StatusOr<std::string> text = ReadWholeFile(directory / kPromiseFile);
  if (absl::IsNotFound(text.status())) return promise;
  TERRANE_RETURN_IF_ERROR(text.status());
  const std::vector<std::string> lines = absl::StrSplit(*text, '\n', absl::SkipEmpty());
  if (lines.size() != 2) return DataLoss((directory / kPromiseFile).native(), " is damaged");
  promise.set_cluster(lines[0]);
  promise.set_founder(lines[1]);
  return promise;
}

class FoundingService final : public Founding, public v1::Founding::CallbackService {
 public:
  FoundingService(Options options, v1::PromiseRequest promise)
      : options_(std::move(options)), channels_({.tls = options_.tls}), promise_(std::move(promise)) {}

  grpc::Service* service() override { return this; }

  std::vector<ListedPeer> AskPeers() override {
    std::vector<ListedPeer> peers;
    for (const std::string& address : options_.peers) {
      v1::GreetResponse answer;
      ListedPeer& peer = peers.emplace_back(ListedPeer{.address = address});
      peer.error = Call(address, v1::GreetRequest(), &answer, kTimeToGreet);
      if (absl::IsUnimplemented(peer.error)) peer.state = ListedPeer::State::kInCluster;
      if (peer.error.ok())
        peer.state = answer.process() == process_ ? ListedPeer::State::kSelf : ListedPeer::State::kEmpty;
    }
    return peers;
  }

  std::string promised() const override {
    MutexLock lock(mutex_);
    return promise_.cluster();
  }

  bool founds() const override { return founds_; }

  bool Choose(const std::string& cluster) override {
    MutexLock lock(mutex_);
    has_chosen_ = promise_.cluster().empty() || promise_.cluster() == cluster;
    return has_chosen_;
  }

  grpc::ServerUnaryReactor* Init(grpc::CallbackServerContext* context, const v1::InitRequest* request,
                                 v1::InitResponse* response) override {
    return rpc::RunBlocking(context, &init_thread_, [=, this](const rpc::Call&) { return Found(*request, response); });
  }

  grpc::ServerUnaryReactor* Greet(grpc::CallbackServerContext* context, const v1::GreetRequest*,
                                  v1::GreetResponse* response) override {
    return rpc::RunBlocking(context, nullptr, [=, this](const rpc::Call&) {
      response->set_process(process_);
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Promise(grpc::CallbackServerContext* context, const v1::PromiseRequest* request,
                                    v1::PromiseResponse*) override {
    return rpc::RunBlocking(context, &promise_thread_, [=, this](const rpc::Call&) { return Store(*request); });
  }

 private:
  absl::Status Call(const std::string& address, const google::protobuf::Message& request,
                    google::protobuf::Message* response, std::chrono::seconds limit) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + limit);
    return rpc::FromGrpc(rpc::CallMethod(channels_.Get(address).get(), &context, request, response));
  }

  absl::Status Store(const v1::PromiseRequest& promise) {
    for (const std::string& text : {promise.cluster(), promise.founder()}) {
      if (text.empty() || text.find('\n') != std::string::npos)
        return InvalidArgument("cluster and founder must each be one line of text");
    }
    const std::filesystem::path file = options_.directory / kPromiseFile;
    MutexLock lock(mutex_);
    if (has_chosen_) return Unavailable("it is joining a cluster");
    if (!promise_.cluster().empty() && promise_.founder() != promise.founder()) {
      return FailedPrecondition("it has promised to join the cluster of ", promise_.founder(),
                                ". If that one was never used, stop the node and remove ", file.native());
    }
    TERRANE_RETURN_IF_ERROR(WriteFileDurably(file, StrCat(promise.cluster(), "\n", promise.founder(), "\n")));
    promise_ = promise;
    return absl::OkStatus();
  }

  absl::Status Found(const v1::InitRequest& request, v1::InitResponse* response) {
    const std::vector<ListedPeer> peers = AskPeers();
    for (const ListedPeer& peer : peers) {
      if (peer.state != ListedPeer::State::kInCluster) continue;
      if (!promised().empty()) return Unavailable("this node is about to join ", peer.address);
      return FailedPrecondition(peer.address, " belongs to a cluster already. Empty nodes join it by themselves");
    }
    for (const ListedPeer& peer : peers) {
      if (peer.state == ListedPeer::State::kSilent)
        return Unavailable("each node of --join must answer, but ", peer.address, " does not: ", MessageOf(peer.error));
    }
    const ListedPeer& founder = peers.front();
    if (founder.state != ListedPeer::State::kSelf) {
      if (request.passed_on()) return FailedPrecondition("the nodes have different lists in --join");
      v1::InitRequest passed_on;
      passed_on.set_passed_on(true);
      return Call(founder.address, passed_on, response, 2 * kTimeToPromise);
    }
    TERRANE_RETURN_IF_ERROR(options_.may_found);
    v1::PromiseRequest promise;
    promise.set_cluster(promised().empty() ? NewUniqueId() : promised());
    promise.set_founder(founder.address);
    // This node is the first, so a repetition has the same id.
    for (const ListedPeer& peer : peers) {
      v1::PromiseResponse done;
      TERRANE_RETURN_IF_ERROR(Annotate(Call(peer.address, promise, &done, kTimeToPromise), peer.address));
    }
    response->set_cluster(promise.cluster());
    response->set_nodes(static_cast<int32_t>(peers.size()));
    founds_ = true;
    return absl::OkStatus();
  }

  const Options options_;
  const std::string process_ = NewUniqueId();
  rpc::ChannelPool channels_;
  mutable Mutex mutex_;
  v1::PromiseRequest promise_ ABSL_GUARDED_BY(mutex_);
  bool has_chosen_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<bool> founds_{false};
  Executor promise_thread_{"promise", 1};
  Executor init_thread_{"init", 1};
};

}  // namespace

absl::StatusOr<std::string> PromisedCluster(const std::filesystem::path& directory) {
  TERRANE_ASSIGN_OR_RETURN(const v1::PromiseRequest promise, LoadPromise(directory));
  return promise.cluster();
}

absl::StatusOr<std::unique_ptr<Founding>> Founding::Open(Options options) {
  TERRANE_ASSIGN_OR_RETURN(v1::PromiseRequest promise, LoadPromise(options.directory));
  std::ranges::sort(options.peers);
  options.peers.erase(std::unique(options.peers.begin(), options.peers.end()), options.peers.end());
  return std::make_unique<FoundingService>(std::move(options), std::move(promise));
}

}  // namespace terrane::node
