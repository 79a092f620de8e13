// A metadata service and shards that keep everything in memory and do what a test tells them, as real gRPC servers on
// loopback. All shards share one world of documents, so that a chunk moves by a change of ownership alone.
#pragma once

#include <grpcpp/grpcpp.h>

#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/routing/range_proto.h"
#include "cluster/routing/resume_key.h"
#include "common/base/status.h"
#include "common/runtime/executor.h"
#include "document/filter.h"
#include "document/pipeline/pipeline.h"
#include "document/pipeline/run.h"
#include "document/sort_order.h"
#include "document/update.h"
#include "net/rpc/server.h"
#include "net/rpc/stream.h"
#include "net/rpc/unary.h"
#include "terrane/v1/cluster.stubs.h"
#include "terrane/v1/metadata.stubs.h"
#include "terrane/v1/shard.stubs.h"

namespace terrane::proxy::testing {

using Key = std::pair<std::string, std::string>;  // encoded shard key and _id

struct World {
  std::mutex mutex;
  std::map<Key, std::string> documents;
  std::map<std::pair<std::string, int64_t>, v1::ShardModifyResponse> modified;  // by session and statement
  std::map<std::pair<std::string, int64_t>, std::map<Key, v1::ShardModifyResponse>> changed;  // by ModifyMany
  std::map<std::pair<std::string, int64_t>, Key> inserted;
  std::map<std::pair<std::string, int64_t>, v1::ShardFindAndModifyResponse> returned;
  std::map<std::pair<std::string, int64_t>, Key> returned_from;
  std::map<std::pair<std::string, int64_t>, v1::ShardBulkResponse::Outcome> bulk;
  std::set<int64_t> times;  // now_ms of the requests with a filter
  int effects = 0;
};

class FakeMetadata final : public v1::Metadata::CallbackService {
 public:
  explicit FakeMetadata(Executor* executor) : executor_(executor) {}

  grpc::ServerWriteReactor<v1::WatchEvent>* Watch(grpc::CallbackServerContext* context,
                                                  const v1::WatchRequest*) override {
    return rpc::RunStream<v1::WatchEvent>(context, executor_, [this](auto stream) {
      {
        std::lock_guard lock(mutex_);
        stream->TryWrite(Snapshot());
        streams_.insert(stream);
      }
      // Without the lock: of a stream that is cancelled already it is called right here.
      stream->OnCancel([this, stream] {
        {
          std::lock_guard lock(mutex_);
          streams_.erase(stream);
        }
        stream->Finish(absl::CancelledError());
      });
    });
  }
  grpc::ServerUnaryReactor* GetRoutes(grpc::CallbackServerContext* context, const v1::GetRoutesRequest*,
                                      v1::WatchEvent* response) override {
    return rpc::RunBlocking(context, executor_, [this, response](const rpc::Call&) {
      std::lock_guard lock(mutex_);
      ++refreshes;
      *response = Snapshot();
      return absl::OkStatus();
    });
  }

  // Each raises the revision; `tell`: the streams hear of it.
  void AddShard(const std::string& name, const std::vector<std::string>& endpoints, const std::string& leader = "") {
    std::lock_guard lock(mutex_);
    v1::Shard& shard = shards_[name];
    shard.set_name(name);
    shard.clear_replicas();
    for (const std::string& endpoint : endpoints) shard.add_replicas()->set_endpoint(endpoint);
    shard.set_leader_endpoint(leader);
    v1::WatchEvent event;
    *event.add_shards() = shard;
    Tell(std::move(event), true);
  }
  // A leader belongs to no revision.
  void AnnounceLeader(const std::string& name, const std::string& leader) {
    std::lock_guard lock(mutex_);
    shards_[name].set_leader_endpoint(leader);
    v1::WatchEvent event;
    *event.add_shards() = shards_[name];
    event.set_revision(revision_);
    for (const auto& stream : streams_) stream->TryWrite(event);
  }
  void AddCollection(uint32_t id, const std::string& name, const std::string& shard_key = "", bool tell = true) {
    std::lock_guard lock(mutex_);
    v1::Collection& collection = collections_[id];
    collection.set_id(id);
    collection.set_name(name);
    collection.set_shard_key(shard_key);
    collection.set_state(v1::Collection::READY);
    v1::WatchEvent event;
    *event.add_collections() = collection;
    Tell(std::move(event), tell);
  }
  // For proxies that start later.
  void MarkUnsharded(uint32_t id) {
    std::lock_guard lock(mutex_);
    collections_[id].set_unsharded(true);
  }
  void SetChunk(const v1::Route& route, bool tell = true) {
    std::lock_guard lock(mutex_);
    v1::Chunk chunk;
    chunk.set_collection_id(route.collection_id());
    *chunk.mutable_range() = route.range();
    chunk.set_copy_id(route.copy_id());
    chunk.set_token(route.token());
    chunk.set_shard(route.shard());
    chunks_[{route.collection_id(), route.range().min()}] = chunk;
    v1::WatchEvent event;
    *event.add_chunks() = chunk;
    Tell(std::move(event), tell);
  }
  std::atomic<int> refreshes = 0;

 private:
  v1::WatchEvent Snapshot() {
    v1::WatchEvent event;
    event.set_revision(revision_);
    event.set_snapshot(true);
    for (auto& [id, collection] : collections_) *event.add_collections() = collection;
    for (auto& [key, chunk] : chunks_) *event.add_chunks() = chunk;
    for (auto& [name, shard] : shards_) *event.add_shards() = shard;
    return event;
  }
  void Tell(v1::WatchEvent event, bool tell) {
    event.set_revision(++revision_);
    if (!tell) return;
    for (const auto& stream : streams_) stream->TryWrite(event);
  }

  Executor* const executor_;
  std::mutex mutex_;
  uint64_t revision_ = 1;
  std::map<uint32_t, v1::Collection> collections_;
  std::map<std::pair<uint32_t, std::string>, v1::Chunk> chunks_;
  std::map<std::string, v1::Shard> shards_;
  std::set<std::shared_ptr<rpc::ServerStream<v1::WatchEvent>>> streams_;
};

class FakeShard final : public v1::ShardDocuments::CallbackService {
 public:
  struct Owned {
    v1::Route route;
    bool write_fenced = false;
    bool read_fenced = false;
    v1::MoveRef move;
    std::optional<v1::Route> moved_to;  // it is somebody else's; with copy_id 0: does not know whose
  };

  FakeShard(World* world, Executor* executor) : world_(world), executor_(executor) {}

  // Under the lock of the world, as everything here.
  std::vector<Owned> owned;
  std::deque<absl::Status> refuse;  // answers of the next requests
  int lose_answers = 0;             // of the next writes, after their effect
  int requests = 0;
  bool silent = false;               // never answers before its end
  int page_documents = 2;            // of a scan or a change of many
  bool pages_end_at_misses = false;  // of a scan
  int bulk_requests = 0;
  int bulk_operations = 1000;  // done by one request
  std::function<void()> after_page;
  std::function<void()> after_bulk;

  grpc::ServerUnaryReactor* Insert(grpc::CallbackServerContext* context, const v1::ShardInsertRequest* request,
                                   v1::ShardInsertResponse* response) override {
    std::vector<std::string> keys;
    for (const auto& change : request->documents()) keys.push_back(change.shard_key());
    return Handle(context, request->route(), std::move(keys), true, [=, this] {
      for (int i = 0; i < request->documents_size(); ++i) {
        const v1::Change& change = request->documents(i);
        const Key key(change.shard_key(), change.id());
        v1::WriteOutcome* outcome = response->add_outcomes();
        const bool records = request->has_retry();
        const auto statement = std::pair(request->retry().session(), records ? request->statements(i) : 0);
        auto before = records ? world_->inserted.find(statement) : world_->inserted.end();
        if (before != world_->inserted.end() && before->second == key) {
          outcome->set_repeated(true);
        } else if (!world_->documents.emplace(key, change.document()).second) {
          outcome->set_code(static_cast<int>(absl::StatusCode::kAlreadyExists));
          outcome->set_message("there already");
          outcome->mutable_detail()->set_reason(v1::ErrorDetail::DUPLICATE_KEY);
        } else {
          if (records) world_->inserted[statement] = key;
          ++world_->effects;
        }
      }
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Modify(grpc::CallbackServerContext* context, const v1::ShardModifyRequest* request,
                                   v1::ShardModifyResponse* response) override {
    return Handle(context, request->route(), {request->key().shard_key()}, true, [=, this] {
      const auto statement = std::pair(request->retry().session(), request->retry().statement());
      if (auto before = world_->modified.find(statement); before != world_->modified.end()) {
        *response = before->second;
        return absl::OkStatus();
      }
      const document::Filter filter = FilterOf(*request);
      for (auto it = world_->documents.lower_bound({request->key().shard_key(), request->key().id()});
           it != world_->documents.end() && it->first.first == request->key().shard_key(); ++it) {
        if (!request->key().id().empty() && it->first.second != request->key().id()) break;
        if (!filter.Matches(it->second)) continue;
        Change(it, request->kind(), request->update(), response);
        break;
      }
      if (response->matched() + response->deleted() > 0) world_->modified[statement] = *response;
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* ModifyMany(grpc::CallbackServerContext* context, const v1::ShardModifyManyRequest* request,
                                       v1::ShardModifyManyResponse* response) override {
    return Handle(context, request->route(), {request->range().min()}, true, [=, this] {
      const document::Filter filter = FilterOf(*request);
      // A document with a record of the statement is counted as it was then.
      auto& records = world_->changed[{request->retry().session(), request->retry().statement()}];
      std::set<Key> keys;
      for (auto it = Behind(world_->documents, request->range(), request->resume());
           it != world_->documents.end() && Within(request->range(), it->first); ++it) {
        if (filter.Matches(it->second)) keys.insert(it->first);
      }
      for (auto it = Behind(records, request->range(), request->resume());
           it != records.end() && Within(request->range(), it->first); ++it) {
        keys.insert(it->first);
      }
      response->set_done(true);
      int seen = 0;
      for (const Key& key : keys) {
        const auto [record, fresh] = records.try_emplace(key);
        if (fresh) Change(world_->documents.find(key), request->kind(), request->update(), &record->second);
        response->set_matched(response->matched() + record->second.matched());
        response->set_modified(response->modified() + record->second.modified());
        response->set_deleted(response->deleted() + record->second.deleted());
        if (++seen >= page_documents || seen == request->limit()) {
          response->set_resume(routing::EncodeResume(key.first, key.second));
          response->set_done(false);
          break;
        }
      }
      if (after_page) after_page();
      return absl::OkStatus();
    });
  }

  // A page is the whole range.
  grpc::ServerUnaryReactor* FindAndModify(grpc::CallbackServerContext* context,
                                          const v1::ShardFindAndModifyRequest* request,
                                          v1::ShardFindAndModifyResponse* response) override {
    const bool one = request->has_key();
    v1::KeyRange range = request->range();
    if (one) range.set_min(request->key().shard_key());
    return Handle(context, request->route(), {range.min()}, true, [=, this] {
      const auto statement = std::pair(request->retry().session(), request->retry().statement());
      response->set_done(true);
      if (auto before = world_->returned.find(statement); before != world_->returned.end()) {
        *response = before->second;
        return absl::OkStatus();
      }
      const document::Filter filter = FilterOf(*request);
      for (auto it = world_->documents.lower_bound({range.min(), request->key().id()}); it != world_->documents.end();
           ++it) {
        if (one ? it->first.first != range.min() : !Within(range, it->first)) break;
        if (!filter.Matches(it->second)) continue;
        if (!request->sort_key().empty() &&
            document::SortOrder::Parse(request->sort())->KeyOf(it->second) != request->sort_key()) {
          continue;
        }
        const std::string old = it->second;
        const Key key = it->first;
        v1::ShardModifyResponse changed;
        Change(it, request->kind(), request->update(), &changed);
        response->set_matched(changed.matched());
        response->set_modified(changed.modified());
        response->set_deleted(changed.deleted());
        response->mutable_answer()->set_found(true);
        response->mutable_answer()->set_document(request->returned().after() ? world_->documents.at(key) : old);
        world_->returned[statement] = *response;
        world_->returned_from[statement] = key;
        break;
      }
      return absl::OkStatus();
    });
  }

  // A page has one document.
  grpc::ServerUnaryReactor* FindFirst(grpc::CallbackServerContext* context, const v1::ShardFindFirstRequest* request,
                                      v1::ShardFindFirstResponse* response) override {
    // Like an older shard, it does not know the key order.
    if (const absl::Status bad = document::SortOrder::Parse(request->sort()).status(); !bad.ok())
      return rpc::RunUnary(context, executor_, [bad](const rpc::Call&, const rpc::Done& done) { done(bad); });
    return Handle(context, request->route(), {request->range().min(), LastOf(request->range())}, false, [=, this] {
      const auto from = world_->returned_from.find({request->retry().session(), request->retry().statement()});
      if (from != world_->returned_from.end() && routing::FromProto(request->range()).Contains(from->second.first)) {
        response->mutable_first()->set_shard_key(from->second.first);
        response->mutable_first()->set_id(from->second.second);
        response->set_changed(true);
        response->set_done(true);
        return absl::OkStatus();
      }
      const auto filter =
          *document::Filter::Parse(request->filter().empty() ? std::string("\5\0\0\0\0", 5) : request->filter());
      const auto it = Behind(world_->documents, request->range(), request->resume());
      response->set_done(it == world_->documents.end() || !Within(request->range(), it->first));
      if (response->done()) return absl::OkStatus();
      response->set_resume(routing::EncodeResume(it->first.first, it->first.second));
      if (filter.Matches(it->second)) {
        response->mutable_first()->set_shard_key(it->first.first);
        response->mutable_first()->set_id(it->first.second);
        response->set_sort_key(document::SortOrder::Parse(request->sort())->KeyOf(it->second));
      }
      if (after_page) after_page();
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Bulk(grpc::CallbackServerContext* context, const v1::ShardBulkRequest* request,
                                 v1::ShardBulkResponse* response) override {
    std::vector<std::string> keys;
    for (const auto& operation : request->operations()) keys.push_back(operation.key().shard_key());
    return Handle(context, request->route(), std::move(keys), true, [=, this] {
      ++bulk_requests;
      for (const auto& operation : request->operations()) {
        world_->times.insert(operation.now_ms());
        if (response->outcomes_size() == bulk_operations) break;
        auto [before, is_new] = world_->bulk.try_emplace({request->session(), operation.statement()});
        if (is_new) before->second = OutcomeOf(operation);
        *response->add_outcomes() = before->second;
        if (before->second.code() == 0) continue;
        world_->bulk.erase(before);
        if (request->ordered()) break;
      }
      if (after_bulk) after_bulk();
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const v1::ShardGetRequest* request,
                                v1::ShardGetResponse* response) override {
    return Handle(context, request->route(), {request->key().shard_key()}, false, [=, this] {
      auto it = world_->documents.find({request->key().shard_key(), request->key().id()});
      if (it == world_->documents.end()) return absl::OkStatus();
      response->set_found(true);
      response->set_document(it->second);
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Scan(grpc::CallbackServerContext* context, const v1::ShardScanRequest* request,
                                 v1::ShardScanResponse* response) override {
    return Handle(context, request->route(), {request->range().min(), LastOf(request->range())}, false, [=, this] {
      const document::Filter filter = FilterOf(*request);
      const int64_t most = request->limit() > 0 ? std::min<int64_t>(request->limit(), page_documents) : page_documents;
      const auto scan = [&](const v1::KeyRange& range, const std::string& resume) {
        v1::RangeProgress& progress = *response->add_ranges();
        auto it = Behind(world_->documents, range, resume);
        for (; it != world_->documents.end() && Within(range, it->first); ++it) {
          if (!filter.Matches(it->second)) {
            if (!pages_end_at_misses) continue;
            progress.set_resume(routing::EncodeResume(it->first.first, it->first.second));
            return false;
          }
          if (response->skipped() < request->skip()) {
            response->set_skipped(response->skipped() + 1);
            continue;
          }
          *response->add_documents() = it->second;
          progress.set_documents(progress.documents() + 1);
          progress.set_resume(routing::EncodeResume(it->first.first, it->first.second));
          response->add_place_ends(response->mutable_places()->append(progress.resume()).size());
          if (response->documents_size() >= most) return false;
        }
        progress.set_done(true);
        return true;
      };
      response->set_done(scan(request->range(), request->resume()));
      response->set_resume(response->ranges(0).resume());
      for (const v1::Route& other : request->others()) {
        if (!response->done() || !Gate(other, {other.range().min()}, false).ok() || !scan(other.range(), "")) break;
      }
      if (after_page) after_page();
      return absl::OkStatus();
    });
  }

  grpc::ServerUnaryReactor* Count(grpc::CallbackServerContext* context, const v1::ShardCountRequest* request,
                                  v1::ShardCountResponse* response) override {
    return Handle(context, request->route(), {request->range().min()}, false, [=, this] {
      const document::Filter filter = FilterOf(*request);
      auto it = Behind(world_->documents, request->range(), request->resume());
      for (; it != world_->documents.end() && Within(request->range(), it->first); ++it) {
        response->set_count(response->count() + filter.Matches(it->second));
      }
      response->set_done(true);
      return absl::OkStatus();
    });
  }

  // A page is the whole range.
  grpc::ServerUnaryReactor* Aggregate(grpc::CallbackServerContext* context, const v1::ShardAggregateRequest* request,
                                      v1::ShardAggregateResponse* response) override {
    return Handle(context, request->route(), {request->range().min()}, false, [=, this] {
      query::Run run(*query::Pipeline::FromBson(request->pipeline()), {.check = {}},
                     [response](std::string_view document) { response->add_documents(std::string(document)); });
      for (auto it = Behind(world_->documents, request->range(), ""); it != world_->documents.end(); ++it) {
        if (Within(request->range(), it->first)) TERRANE_RETURN_IF_ERROR(run.Add(it->second));
      }
      response->set_done(true);
      return run.Finish();
    });
  }

 private:
  template <typename Request>
  document::Filter FilterOf(const Request& request) {
    world_->times.insert(request.now_ms());
    if (request.filter().empty()) return {};
    const std::optional<int64_t> now = request.now_ms() == 0 ? std::nullopt : std::optional(request.now_ms());
    return *document::Filter::Parse(request.filter(), now);
  }
  static bool Within(const v1::KeyRange& range, const Key& key) { return range.unbounded() || key.first < range.max(); }
  // Some key at the end of a range, for the gate.
  static std::string LastOf(const v1::KeyRange& range) {
    if (range.unbounded()) return std::string(40, '\xff');
    std::string last = range.max();
    if (last.empty() || last <= range.min()) return range.min();
    if (last.back() == 0) {
      last.pop_back();
    } else {
      --last.back();
      last += std::string(8, '\xff');
    }
    return std::max(last, range.min());
  }
  template <typename Map>
  static typename Map::iterator Behind(Map& map, const v1::KeyRange& range, const std::string& resume) {
    if (resume.empty()) return map.lower_bound({range.min(), ""});
    const auto key = *routing::DecodeResume(resume);
    return map.upper_bound({std::string(key.shard_key), std::string(key.id)});
  }

  void Change(std::map<Key, std::string>::iterator it, v1::ShardModifyRequest::Kind kind, const std::string& update,
              v1::ShardModifyResponse* response) {
    ++world_->effects;
    if (kind == v1::ShardModifyRequest::DELETE) {
      response->set_deleted(1);
      world_->documents.erase(it);
      return;
    }
    response->set_matched(1);
    response->set_modified(1);
    it->second = *document::Update::Parse(update)->Apply(it->second);
  }

  v1::ShardBulkResponse::Outcome OutcomeOf(const v1::ShardBulkRequest::Operation& operation) {
    using Operation = v1::ShardBulkRequest::Operation;
    v1::ShardBulkResponse::Outcome outcome;
    const Key key(operation.key().shard_key(), operation.key().id());
    const auto found = world_->documents.find(key);
    if (operation.kind() == Operation::INSERT) {
      if (found == world_->documents.end()) {
        world_->documents[key] = operation.update();
        outcome.set_inserted(1);
        ++world_->effects;
      } else {
        outcome.set_code(static_cast<int>(absl::StatusCode::kAlreadyExists));
        outcome.set_message("there already");
        outcome.mutable_detail()->set_reason(v1::ErrorDetail::DUPLICATE_KEY);
      }
    } else if (found != world_->documents.end()) {
      v1::ShardModifyResponse changed;
      Change(found,
             operation.kind() == Operation::DELETE ? v1::ShardModifyRequest::DELETE : v1::ShardModifyRequest::UPDATE,
             operation.update(), &changed);
      outcome.set_matched(changed.matched());
      outcome.set_modified(changed.modified());
      outcome.set_deleted(changed.deleted());
    }
    return outcome;
  }

  absl::Status Gate(const v1::Route& route, const std::vector<std::string>& keys, bool write) {
    for (const std::string& key : keys) {
      const Owned* best = nullptr;
      for (const Owned& chunk : owned) {
        if (routing::FromProto(chunk.route.range()).Contains(key) && chunk.route.copy_id() == route.copy_id())
          best = &chunk;
      }
      v1::ErrorDetail detail;
      detail.set_reason(v1::ErrorDetail::STALE_ROUTE);
      if (best == nullptr) return rpc::WithDetail(Aborted("not mine"), detail);
      if (best->moved_to) {
        if (best->moved_to->copy_id() != 0) *detail.mutable_route() = *best->moved_to;
        return rpc::WithDetail(Aborted("not mine any more"), detail);
      }
      if (route.token() < best->route.token()) {
        *detail.mutable_route() = best->route;
        return rpc::WithDetail(Aborted("behind"), detail);
      }
      if (route.token() == best->route.token() && (best->read_fenced || (write && best->write_fenced))) {
        detail.set_reason(v1::ErrorDetail::CHUNK_FENCED);
        detail.set_migration_id(best->move.migration_id());
        detail.set_attempt(best->move.attempt());
        return rpc::WithDetail(Unavailable("fenced"), detail);
      }
    }
    return absl::OkStatus();
  }

  template <typename Fn>
  grpc::ServerUnaryReactor* Handle(grpc::CallbackServerContext* context, const v1::Route& route,
                                   std::vector<std::string> keys, bool write, Fn fn) {
    return rpc::RunUnary(context, executor_, [=, this](const rpc::Call&, rpc::Done done) {
      absl::Status status;
      {
        std::lock_guard lock(world_->mutex);
        ++requests;
        if (silent && refuse.empty()) {
          silenced_.push_back(done);
          return;
        }
        if (!refuse.empty()) {
          status = refuse.front();
          refuse.pop_front();
        } else if (status = Gate(route, keys, write); status.ok()) {
          status = fn();
          if (write && lose_answers > 0) {
            --lose_answers;
            status = Unavailable("the connection broke");
          }
        }
      }
      done(status);
    });
  }

 public:
  void EndSilence() {
    std::vector<rpc::Done> silenced;
    {
      std::lock_guard lock(world_->mutex);
      silent = false;
      silenced.swap(silenced_);
    }
    for (auto& done : silenced) done(Unavailable("the end"));
  }

 private:
  World* const world_;
  Executor* const executor_;
  std::vector<rpc::Done> silenced_;
};

}  // namespace terrane::proxy::testing
