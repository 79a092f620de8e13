// A shard that answers reads of single documents by gRPC and in frames, and counts how they came.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "net/frames/loop.h"
#include "net/frames/methods.h"
#include "net/rpc/server.h"
#include "net/rpc/unary.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::proxy::testing {

class ReadingShard final : public v1::ShardDocuments::CallbackService {
 public:
  struct Counts {
    int by_grpc = 0;
    int in_frames = 0;
  };

  // `documents`: by encoded shard key. Without `knows_get`, it has only Count in frames, like a server of an older
  // version.
  explicit ReadingShard(std::map<std::string, std::string> documents, bool knows_get = true)
      : documents_(std::move(documents)) {
    if (knows_get) {
      methods_.Add<v1::ShardGetRequest, v1::ShardGetResponse>(
          [this](const frames::Call&, const v1::ShardGetRequest* request, v1::ShardGetResponse* response,
                 frames::Done done) { Answer(&Counts::in_frames, *request, response, std::move(done)); });
    }
    methods_.Add<v1::ShardCountRequest, v1::ShardCountResponse>(
        [this](const frames::Call&, const v1::ShardCountRequest*, v1::ShardCountResponse* response, frames::Done done) {
          response->set_done(true);
          {
            MutexLock lock(mutex_);
            ++counted_in_frames_;
          }
          done(absl::OkStatus());
        });
    server_ = *rpc::Server::Start({.methods = &methods_, .loops = &loops_}, {this});
  }
  ~ReadingShard() override {
    Release();
    server_.reset();
    loops_.Stop();
  }

  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const v1::ShardGetRequest* request,
                                v1::ShardGetResponse* response) override {
    return rpc::RunUnary(context, nullptr, [=, this](const rpc::Call&, rpc::Done done) {
      Answer(&Counts::by_grpc, *request, response, std::move(done));
    });
  }
  grpc::ServerUnaryReactor* Count(grpc::CallbackServerContext* context, const v1::ShardCountRequest*,
                                  v1::ShardCountResponse* response) override {
    return rpc::RunUnary(context, nullptr, [=](const rpc::Call&, const rpc::Done& done) {
      response->set_done(true);
      done(absl::OkStatus());
    });
  }

  // Requests for documents whose key contains `text` are not answered before Release.
  void Hold(std::string text) {
    MutexLock lock(mutex_);
    held_text_ = std::move(text);
  }
  void Release() {
    std::vector<std::function<void()>> held;
    {
      MutexLock lock(mutex_);
      held_text_.clear();
      held.swap(held_);
    }
    for (const auto& answer : held) answer();
  }

  // Of the document with this key.
  Counts CountsOf(const std::string& key) const {
    MutexLock lock(mutex_);
    const auto found = counts_.find(key);
    return found == counts_.end() ? Counts() : found->second;
  }
  int counted_in_frames() const {
    MutexLock lock(mutex_);
    return counted_in_frames_;
  }
  const std::string& address() const { return server_->address(); }

 private:
  void Answer(int Counts::*way, const v1::ShardGetRequest& request, v1::ShardGetResponse* response, rpc::Done done) {
    const std::string key = request.key().shard_key();
    const auto answer = [this, key, response, done = std::move(done)] {
      if (const auto found = documents_.find(key); found != documents_.end()) {
        response->set_found(true);
        response->set_document(found->second);
      }
      done(absl::OkStatus());
    };
    {
      MutexLock lock(mutex_);
      ++(counts_[key].*way);
      if (!held_text_.empty() && key.find(held_text_) != std::string::npos) {
        held_.emplace_back(answer);
        return;
      }
    }
    answer();
  }

  const std::map<std::string, std::string> documents_;
  mutable Mutex mutex_;
  std::map<std::string, Counts> counts_ ABSL_GUARDED_BY(mutex_);
  int counted_in_frames_ ABSL_GUARDED_BY(mutex_) = 0;
  std::string held_text_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::function<void()>> held_ ABSL_GUARDED_BY(mutex_);
  frames::Methods methods_;
  frames::Loops loops_{"shard", 2};
  std::unique_ptr<rpc::Server> server_;
};

}  // namespace terrane::proxy::testing
