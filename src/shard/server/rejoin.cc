#include "shard/server/rejoin.h"

#include <condition_variable>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <thread>
#include <utility>

#include "common/base/status.h"
#include "common/runtime/logging.h"
#include "common/runtime/process.h"
#include "raft/replication/file_system.h"
#include "raft/replication/identity.h"
#include "raft/replication/state_mark.h"
#include "raft/replication/unusable.h"

namespace terrane::shard {
namespace {

namespace fs = std::filesystem;

class RejoiningServer final : public ShardServer {
 public:
  RejoiningServer(ShardServerOptions options, StartServer start)
      : options_(std::move(options)), start_(std::move(start)) {}
  ~RejoiningServer() override { Stop(); }

  absl::Status Start() {
    if (replication::IsMarkedUnusable(options_.directory)) {
      TERRANE_RETURN_IF_ERROR(SetAside(options_.directory));
      TERRANE_RETURN_IF_ERROR(replication::RemoveMark(options_.directory));
      options_.join = true;
    }
    absl::StatusOr<std::unique_ptr<ShardServer>> server = start_(OptionsOfLife());
    if (absl::IsDataLoss(server.status()) &&
        replication::HasOtherVoters(replication::FileSystem::System(), options_.directory / "raft", options_.replica,
                                    options_.members.size(), options_.join)) {
      if (const absl::Status why = server.status(); replication::IsDamagedState(why)) {
        const fs::path& data = options_.directory;
        const absl::Status started =
            replication::StartWithoutState(data / "raft", data / "store", data / "store.damaged", why, [&] {
              server = start_(OptionsOfLife());
              return server.status();
            });
        if (!started.ok()) server = started;
      }
      if (absl::IsDataLoss(server.status())) server = BeginAgain(server.status());
    }
    TERRANE_RETURN_IF_ERROR(server.status());
    std::lock_guard lock(mutex_);
    server_ = *std::move(server);
    address_ = server_->address();
    thread_ = std::thread([this] { Run(); });
    return absl::OkStatus();
  }

  std::string address() const override { return address_; }

  void WithLog(const std::function<void(replication::ReplicatedLog&)>& use) override {
    const std::shared_lock lock(replacing_, std::try_to_lock);
    if (lock && server_) server_->WithLog(use);
  }

  absl::Status WhileFilesRest(const std::function<void()>& wait) override {
    const std::shared_lock lock(replacing_, std::try_to_lock);
    return lock && server_ ? server_->WhileFilesRest(wait) : Unavailable("the replica is starting again");
  }

  void SetMetadata(std::vector<std::string> endpoints) override {
    const std::shared_lock lock(replacing_, std::try_to_lock);
    if (lock && server_) server_->SetMetadata(std::move(endpoints));
  }

  void Stop() override {
    {
      std::lock_guard lock(mutex_);
      stopping_ = true;
      changed_.notify_all();
    }
    if (thread_.joinable()) thread_.join();
    if (server_) server_->Stop();
  }

 private:
  ShardServerOptions OptionsOfLife() {
    ShardServerOptions options = options_;
    std::lock_guard lock(mutex_);
    ++life_;
    why_.reset();
    options.on_rejoin = [this, life = life_](const absl::Status& why) {
      std::lock_guard lock(mutex_);
      // Ignore late reports of an earlier server: they are about data that was set aside.
      if (life != life_ || why_) return;
      why_ = why;
      changed_.notify_all();
    };
    return options;
  }

  absl::StatusOr<std::unique_ptr<ShardServer>> BeginAgain(const absl::Status& why) {
    LogWarn("shard", "sets its data aside and starts again from its peers",
            {{"directory", options_.directory.native()}, {"why", MessageOf(why)}});
    TERRANE_RETURN_IF_ERROR(SetAside(options_.directory));
    options_.join = true;
    options_.damage = absl::IsDataLoss(why) ? MessageOf(why) : "";
    return start_(OptionsOfLife());
  }

  void Run() {
    while (true) {
      absl::Status why;
      {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return stopping_ || why_.has_value(); });
        if (stopping_) return;
        why = *why_;
      }
      const std::lock_guard replacing(replacing_);
      server_.reset();
      // Listen on the same address, because the others know it.
      options_.listen = address_;
      absl::StatusOr<std::unique_ptr<ShardServer>> server = BeginAgain(why);
      if (!server.ok()) {
        LogError("shard", "cannot start again", {{"status", server.status()}});
        FlushLogs();
        std::cerr << "error: " << MessageOf(server.status()) << std::endl;
        std::_Exit(ExitCodeFor(server.status()));
      }
      server_ = *std::move(server);
    }
  }

  ShardServerOptions options_;  // used by Start, then only by Run
  const StartServer start_;
  std::string address_;                  // const after Start
  std::unique_ptr<ShardServer> server_;  // used by Start, then by Run, then by Stop
  std::shared_mutex replacing_;          // held alone while Run replaces it
  std::mutex mutex_;
  std::condition_variable changed_;
  uint64_t life_ = 0;                // number of the current server
  std::optional<absl::Status> why_;  // why the current server must be replaced; nullopt: it need not
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace

absl::Status SetAside(const fs::path& directory) {
  replication::FileSystem* const files = replication::FileSystem::System();
  for (const char* name : {"raft", "store"}) {
    const fs::path from = directory / name;
    const fs::path to = directory / StrCat(name, ".damaged");
    std::error_code error;
    if (!fs::exists(from, error)) continue;
    TERRANE_RETURN_IF_ERROR(files->RemoveAll(to));
    fs::rename(from, to, error);
    if (error) return Unavailable("cannot set ", from.native(), " aside: ", error.message());
  }
  return files->SyncDirectory(directory);
}

absl::StatusOr<std::unique_ptr<ShardServer>> StartRejoining(ShardServerOptions options, StartServer start) {
  auto server = std::make_unique<RejoiningServer>(std::move(options), std::move(start));
  TERRANE_RETURN_IF_ERROR(server->Start());
  return server;
}

}  // namespace terrane::shard
