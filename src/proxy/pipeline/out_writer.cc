// $out: fills a temporary collection, builds the indexes of the target on it, and then gives it the target's name. So
// readers see the old documents or the new ones, and after an error the target is as it was. If this proxy dies, the
// metadata service drops the temporary collection, which belongs to a step.
#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/access/roles.h"
#include "common/base/polling.h"
#include "common/limits/feature_level.h"
#include "document/collection_kind.h"
#include "document/measurement.h"
#include "net/rpc/part_status.h"
#include "proxy/pipeline/pipeline_writer.h"
#include "proxy/transaction/step_owner.h"
#include "proxy/write/failed_index.h"
#include "terrane/v1/cluster.pb.h"

namespace terrane::proxy {
namespace {

class OutWriter final : public PipelineWriter {
 public:
  OutWriter(const PipelineContext* context, const query::Output& output)
      : PipelineWriter(context, output),
        temporary_(StrCat(access::DatabaseIn(target_), ".tmp.agg_out.", NewUniqueId().substr(0, 16))),
        time_series_(output.target.time_series),
        step_(StepOwner::New(context->statement.environment)) {}

  void Open(const frames::Done& done) override {
    MakeWay(target_, [this, done](const absl::Status& status) {
      if (!status.ok()) return done(status);
      CheckTarget([this, done](const absl::Status& checked) {
        if (!checked.ok()) return done(checked);
        ListIndexesOfTarget([this, done](const absl::Status& listed) { listed.ok() ? Begin(done) : done(listed); });
      });
    });
  }

  void Write(std::vector<std::string> results, const frames::Done& done) override {
    std::vector<v1::BulkOperation> inserts(results.size());
    const std::string meta_field = options_ != nullptr ? options_->time_series().meta_field() : "";
    for (size_t i = 0; i < results.size(); ++i)
      inserts[i].set_insert(meta_field.empty() ? std::move(results[i])
                                               : document::WithSortedMeta(results[i], meta_field));
    RunOperations(std::move(inserts), [done](absl::Status status, const std::vector<v1::BulkResult>& outcomes) {
      for (const v1::BulkResult& outcome : outcomes) {
        if (outcome.code() != 0) status.Update(rpc::StatusOfPart(outcome));
      }
      done(status);
    });
  }

  void Close(const absl::Status& outcome, const frames::Done& done) override {
    if (!outcome.ok()) return CleanUp(outcome, done);
    CopyIndexes(0, [this, done](const absl::Status& built) { built.ok() ? Replace(done) : CleanUp(built, done); });
  }

 private:
  uint64_t StepId() const { return step_ == nullptr ? 0 : step_->id(); }

  void Begin(const frames::Done& done) {
    copied_ = indexes_;
    may_exist_ = true;
    if (step_ == nullptr) return CreateTemporary(done);
    v1::CatalogStep step;
    step.set_what(StrCat("$out to ", target_));
    const auto begun = [this, done](const absl::Status& status) { status.ok() ? CreateTemporary(done) : done(status); };
    step_->Begin(std::move(step), context_.strand->Await(begun));
  }

  void CreateTemporary(const frames::Done& done) {
    if (options_ == nullptr) return Create(temporary_, done, StepId());
    v1::ConfigureCollectionRequest request;
    request.set_name(temporary_);
    request.set_create(true);
    request.set_step(StepId());
    *request.mutable_options() = *options_;
    request.set_meta_index(is_new_series_);
    Administer<v1::ConfigureCollectionResponse>(request, [this, done](const absl::Status& status, const auto&) {
      status.ok() ? Create(temporary_, done, StepId()) : done(status);
    });
  }

  void Replace(const frames::Done& done) {
    CheckTarget([this, done](const absl::Status& checked) {
      if (!checked.ok()) return CleanUp(checked, done);
      ListIndexesOfTarget([this, done](absl::Status status) {
        if (status.ok() && Definitions(indexes_) != Definitions(copied_))
          status = FailedPrecondition("the indexes of ", target_, " have changed while the pipeline ran");
        status.ok() ? Rename(done) : CleanUp(status, done);
      });
    });
  }

  void Rename(const frames::Done& done) {
    v1::RenameCollectionRequest request;
    request.set_name(temporary_);
    request.set_to(target_);
    request.set_replace(true);
    request.set_step(StepId());
    Administer<v1::RenameCollectionResponse>(request, [this, done](const absl::Status& renamed, const auto&) {
      renamed.ok() ? RefreshRoutes(renamed, done) : CleanUp(renamed, done);
    });
  }

  // Sets indexes_. A missing target has none.
  void ListIndexesOfTarget(const frames::Done& done) {
    ListIndexes(target_, [this, done](const absl::Status& listed) {
      std::erase_if(indexes_,
                    [](const v1::Index& index) { return index.state() == v1::Index::FAILED || index.uncommitted(); });
      done(IsNoSuchCollection(listed) ? absl::OkStatus() : listed);
    });
  }

  // Another $out may have replaced the target by a collection with the same indexes under other ids.
  static std::set<std::string> Definitions(const std::vector<v1::Index>& indexes) {
    std::set<std::string> definitions;
    for (v1::Index index : indexes) {
      index.clear_id();
      index.clear_state();
      index.clear_format();
      definitions.insert(index.SerializeAsString());
    }
    return definitions;
  }

  void CheckTarget(const frames::Done& done) {
    const auto refreshed = [this, done](const absl::Status& status) {
      const auto map = context_.statement.environment->calls->table->Get();
      const routing::CollectionRoutes* const routes = map->FindCollection(target_);
      if (status.ok() && !may_exist_ && !time_series_.empty()) {
        if (const absl::Status taken = TakeTimeSeries(*map, routes); !taken.ok()) return done(taken);
      }
      if (status.ok() && routes != nullptr && routes->options != nullptr && routes->looks_unsharded())
        return done(TakeOptions(routes->options));
      if (!status.ok() || routes == nullptr || routes->looks_unsharded()) return done(status);
      done(FailedPrecondition(target_, " is sharded, and only an unsharded collection can be replaced; use $merge"));
    };
    context_.statement.environment->calls->refresher->Refresh(context_.deadline(), context_.strand->Await(refreshed));
  }

  // `routes` are those of the target; null: it does not exist.
  absl::Status TakeTimeSeries(const routing::ChunkMap& map, const routing::CollectionRoutes* routes) {
    v1::CollectionOptions options;
    TERRANE_ASSIGN_OR_RETURN(*options.mutable_time_series(), document::TimeSeriesOf(time_series_));
    if (map.feature_level() < kVersion02Level)
      return FailedPrecondition("a time series needs `terrane upgrade finish`");
    if (routes != nullptr) {
      if (routes->options != nullptr && document::HaveSameFields(routes->options->time_series(), options.time_series()))
        return absl::OkStatus();
      return Invalid(ErrorKind::kConflictingOptions, target_, " exists, and is no time series with these fields");
    }
    options_ = std::make_shared<const v1::CollectionOptions>(std::move(options));
    is_new_series_ = true;
    return absl::OkStatus();
  }

  absl::Status TakeOptions(const std::shared_ptr<const v1::CollectionOptions>& options) {
    if (options->has_view_on())
      return rpc::WithReason(FailedPrecondition(target_, " is a view, so it cannot be replaced"),
                             v1::ErrorDetail::IS_A_VIEW);
    if (options->has_capped_bytes()) return FailedPrecondition(target_, " is capped, so it cannot be replaced");
    if (!may_exist_) options_ = options;
    if (options_ != nullptr && options_->SerializeAsString() == options->SerializeAsString()) return absl::OkStatus();
    return FailedPrecondition("the options of ", target_, " have changed while the pipeline ran");
  }

  // Sets indexes_.
  void ListIndexes(const std::string& collection, const frames::Done& done) {
    v1::ListIndexesRequest request;
    request.set_collection(collection);
    Administer<v1::ListIndexesResponse>(request,
                                        [this, done](const absl::Status& status, const v1::ListIndexesResponse& list) {
                                          indexes_.clear();
                                          for (const v1::IndexInfo& info : list.indexes())
                                            indexes_.push_back(info.index());
                                          done(status);
                                        });
  }

  void CopyIndexes(size_t next, const frames::Done& done) {
    if (copied_.empty()) return done(absl::OkStatus());
    if (next == copied_.size()) return AwaitIndexes(context_.statement.clock().Now(), done);
    v1::CreateIndexRequest request;
    request.set_collection(temporary_);
    *request.mutable_index() = copied_[next];
    if (options_ != nullptr && request.index().collation().empty())
      request.mutable_index()->set_collation(R"({"locale": "simple"})");
    Administer<v1::CreateIndexResponse>(request, [this, next, done](const absl::Status& status, const auto&) {
      status.ok() ? CopyIndexes(next + 1, done) : done(status);
    });
  }

  // The time of a build grows with the results, so only a deadline of the whole statement limits it.
  void AwaitIndexes(MonotonicTime began, const frames::Done& done) {
    ListIndexes(temporary_, [this, began, done](const absl::Status& status) {
      const auto is_ready = [](const v1::Index& index) { return index.state() == v1::Index::READY; };
      if (!status.ok() || std::ranges::all_of(indexes_, is_ready)) return done(status);
      const auto failed = std::ranges::find(indexes_, v1::Index::FAILED, &v1::Index::state);
      if (failed != indexes_.end()) return done(ErrorOfFailedIndex(*failed));
      const frames::Call* const caller = context_.statement.caller;
      if (caller != nullptr && caller->cancelled()) return done(absl::CancelledError("the caller went away"));
      const auto& calls = *context_.statement.environment->calls;
      if (calls.in_flight->ended()) return done(Unavailable("this proxy is shutting down"));
      const MonotonicTime now = context_.statement.clock().Now();
      if (now >= context_.deadline())
        return done(absl::DeadlineExceededError(StrCat("the indexes of ", target_, " were not built in time")));
      const auto again = [this, began, done] { AwaitIndexes(began, done); };
      calls.timer->After(PauseBetweenLooks(now - began), context_.strand->Await(again));
    });
  }

  void CleanUp(const absl::Status& error, const frames::Done& done) {
    if (!may_exist_) return done(error);
    if (step_ != nullptr)
      return step_->Undo(
          context_.strand->Await([this, error, done](const absl::Status&) { RefreshRoutes(error, done); }));
    v1::DropCollectionRequest request;
    request.set_name(temporary_);
    Administer<v1::DropCollectionResponse>(request, [this, error, done](const absl::Status& dropped, const auto&) {
      if (dropped.ok() || absl::IsNotFound(dropped)) return RefreshRoutes(error, done);
      done(Annotate(error, StrCat("the temporary collection ", temporary_, " may be left")));
    });
  }

  // So that the next request at this proxy sees the change. If the refresh fails, the routes arrive later.
  void RefreshRoutes(const absl::Status& outcome, const frames::Done& done) {
    const auto refreshed = [outcome, done](const absl::Status&) { done(outcome); };
    context_.statement.environment->calls->refresher->Refresh(context_.deadline(), context_.strand->Await(refreshed));
  }

  const std::string temporary_;
  const std::string time_series_;          // as in PipelineTarget
  const std::shared_ptr<StepOwner> step_;  // null below feature level 21
  bool is_new_series_ = false;
  bool may_exist_ = false;                                // the temporary collection
  std::shared_ptr<const v1::CollectionOptions> options_;  // of the target at the beginning; null: none
  std::vector<v1::Index> indexes_;
  std::vector<v1::Index> copied_;  // those that the target had at the beginning
};

}  // namespace

std::unique_ptr<PipelineWriter> PipelineWriter::ForOut(const PipelineContext* context, const query::Output* output) {
  return std::make_unique<OutWriter>(context, *output);
}

}  // namespace terrane::proxy
