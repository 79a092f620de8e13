// $out: fills a temporary collection, builds the indexes of the target on it, and then gives it the target's name. So
// readers see the old documents or the new ones, and after an error the target is as it was. If this proxy dies, the
// metadata service drops the temporary collection, which belongs to a step.
#include <algorithm>
#include <memory>
#include <optional>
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

namespace terrane::proxy {
namespace {

// As many parts as the collection has shards, with equally many of its chunks each. nullopt: it has only one chunk.
std::optional<v1::Layout> LayoutLike(const routing::ChunkMap& map, CollectionId collection) {
  std::vector<const routing::ChunkRoute*> chunks;
  std::vector<std::string> shards;
  for (const routing::ChunkRoute* chunk = map.Find(collection, ""); chunk != nullptr;
       chunk = chunk->range.max ? map.Find(collection, *chunk->range.max) : nullptr) {
    chunks.push_back(chunk);
    if (!std::ranges::contains(shards, chunk->shard)) shards.push_back(chunk->shard);
  }
  // The bounds of hashes say nothing about ranges of `_id`.
  if (chunks.size() < 2 || document::IsKeyOfSpread(map.FindCollection(collection)->shard_key)) return std::nullopt;
  v1::Layout layout;
  const size_t parts = std::max<size_t>(shards.size(), 2);
  for (size_t part = 0; part < parts; ++part) {
    layout.add_shards(shards[part % shards.size()]);
    if (part > 0) layout.add_split_points(chunks[part * chunks.size() / parts]->range.min);
  }
  return layout;
}

class OutWriter final : public PipelineWriter {
 public:
  OutWriter(const PipelineContext* context, const query::Output& output)
      : PipelineWriter(context, output),
        temporary_(StrCat(access::DatabaseIn(target_), ".tmp.agg_out.", NewUniqueId().substr(0, 16))),
        time_series_(output.target.time_series),
        step_(StepOwner::New(context->statement.environment)) {}

  Task<> Open() override {
    TERRANE_CO_RETURN_IF_ERROR(co_await MakeWay());
    TERRANE_CO_ASSIGN_OR_RETURN(copied_, co_await CheckTarget());
    may_exist_ = true;
    if (step_ != nullptr) {
      v1::CatalogStep step;
      step.set_what(StrCat("$out to ", target_));
      TERRANE_CO_RETURN_IF_ERROR(co_await Callback([&](auto then) { step_->Begin(step, then); }));
    }
    if (options_ != nullptr) {
      v1::ConfigureCollectionRequest request;
      request.set_name(temporary_);
      request.set_create(true);
      request.set_step(StepId());
      *request.mutable_options() = *options_;
      request.set_meta_index(is_new_series_);
      if (layout_) *request.mutable_layout() = *layout_;
      TERRANE_CO_RETURN_IF_ERROR(co_await Administer<v1::ConfigureCollectionResponse>(request));
    }
    v1::CreateUnshardedRequest request;
    request.set_step(StepId());
    if (layout_) *request.mutable_layout() = *layout_;
    co_return co_await Create(temporary_, std::move(request));
  }

  Task<> Write(std::vector<std::string> results) override {
    v1::BulkWriteRequest inserts;
    const std::string meta_field = options_ != nullptr ? options_->time_series().meta_field() : "";
    for (std::string& result : results)
      inserts.add_operations()->set_insert(meta_field.empty() ? std::move(result)
                                                              : document::WithSortedMeta(result, meta_field));
    TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::BulkResult> outcomes, co_await RunOperations(inserts));
    for (const v1::BulkResult& outcome : outcomes) {
      if (outcome.code() != 0) co_return rpc::StatusOfPart(outcome);
    }
    co_return absl::OkStatus();
  }

  Task<> Close(absl::Status outcome) override {
    if (!may_exist_) co_return outcome;
    if (outcome.ok()) outcome = co_await ReplaceTarget();
    if (!outcome.ok() && step_ != nullptr) {
      std::ignore = co_await Callback([&](auto then) { step_->Undo(then); });
    } else if (!outcome.ok()) {
      v1::DropCollectionRequest request;
      request.set_name(temporary_);
      const absl::Status dropped = co_await Administer<v1::DropCollectionResponse>(request);
      if (!dropped.ok() && !absl::IsNotFound(dropped))
        co_return Annotate(outcome, StrCat("the temporary collection ", temporary_, " may be left"));
    }
    // So the next request at this proxy sees the change. If the refresh fails, the routes arrive later.
    std::ignore = co_await RefreshRoutes();
    co_return outcome;
  }

 private:
  uint64_t StepId() const { return step_ == nullptr ? 0 : step_->id(); }
  Task<> RefreshRoutes() {
    co_return co_await Callback(
        [&](auto then) { context_.environment().calls->refresher->Refresh(context_.deadline(), then); });
  }

  Task<> ReplaceTarget() {
    if (!copied_.empty()) TERRANE_CO_RETURN_IF_ERROR(co_await CopyIndexes());
    TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::Index> indexes, co_await CheckTarget());
    if (Definitions(indexes) != Definitions(copied_))
      co_return FailedPrecondition("the indexes of ", target_, " have changed while the pipeline ran");
    v1::RenameCollectionRequest request;
    request.set_name(temporary_);
    request.set_to(target_);
    request.set_replace(true);
    request.set_step(StepId());
    co_return co_await Administer<v1::RenameCollectionResponse>(request);
  }

  // Another $out may have replaced the target by a collection with the same indexes under other ids.
  static std::set<std::string> Definitions(const std::vector<v1::Index>& indexes) {
    std::set<std::string> definitions;
    for (v1::Index index : indexes) {
      index.clear_id();
      index.clear_state();
      index.clear_format();
      index.clear_global();
      index.clear_ends_with_id();
      definitions.insert(index.SerializeAsString());
    }
    return definitions;
  }

  // Returns the indexes of the target. A missing one has none.
  Task<absl::StatusOr<std::vector<v1::Index>>> CheckTarget() {
    TERRANE_CO_RETURN_IF_ERROR(co_await RefreshRoutes());
    const auto map = context_.environment().calls->table->Get();
    const routing::CollectionRoutes* const routes = map->FindCollection(target_);
    if (!may_exist_ && !time_series_.empty()) TERRANE_CO_RETURN_IF_ERROR(TakeTimeSeries(*map, routes));
    if (routes != nullptr && !routes->looks_unsharded())
      co_return FailedPrecondition(target_,
                                   " is sharded, and only an unsharded collection can be replaced; use $merge");
    if (!may_exist_ && routes != nullptr && step_ != nullptr) layout_ = LayoutLike(*map, routes->id);
    if (routes != nullptr && routes->options != nullptr) TERRANE_CO_RETURN_IF_ERROR(TakeOptions(*routes->options));
    absl::StatusOr<std::vector<v1::Index>> indexes = co_await IndexesOf(target_);
    if (IsNoSuchCollection(indexes.status())) indexes.emplace();
    const auto is_left_out = [](const v1::Index& one) {
      return one.state() == v1::Index::FAILED || one.uncommitted() || (one.name() == "_id_" && one.collation().empty());
    };
    if (indexes.ok()) std::erase_if(*indexes, is_left_out);
    co_return indexes;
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

  absl::Status TakeOptions(v1::CollectionOptions of_target) {
    of_target.clear_spread_arrays();
    if (of_target.ByteSizeLong() == 0 && options_ == nullptr) return absl::OkStatus();
    const auto options = std::make_shared<const v1::CollectionOptions>(std::move(of_target));
    if (options->has_view_on())
      return rpc::WithReason(FailedPrecondition(target_, " is a view, so it cannot be replaced"),
                             v1::ErrorDetail::IS_A_VIEW);
    if (options->has_capped_bytes()) return FailedPrecondition(target_, " is capped, so it cannot be replaced");
    if (!may_exist_) options_ = options;
    if (options_ != nullptr && options_->SerializeAsString() == options->SerializeAsString()) return absl::OkStatus();
    return FailedPrecondition("the options of ", target_, " have changed while the pipeline ran");
  }

  // The time of a build grows with the results, so only a deadline of the whole statement limits it.
  Task<> CopyIndexes() {
    for (const v1::Index& index : copied_) {
      v1::CreateIndexRequest request;
      request.set_collection(temporary_);
      *request.mutable_index() = index;
      if (options_ != nullptr && index.collation().empty())
        request.mutable_index()->set_collation(R"({"locale": "simple"})");
      TERRANE_CO_RETURN_IF_ERROR(co_await Administer<v1::CreateIndexResponse>(request));
    }
    const CallEnvironment& calls = *context_.environment().calls;
    for (const MonotonicTime began = calls.clock->Now();;) {
      TERRANE_CO_ASSIGN_OR_RETURN(const std::vector<v1::Index> indexes, co_await IndexesOf(temporary_));
      if (std::ranges::count(indexes, v1::Index::READY, &v1::Index::state) == std::ssize(indexes))
        co_return absl::OkStatus();
      const auto failed = std::ranges::find(indexes, v1::Index::FAILED, &v1::Index::state);
      if (failed != indexes.end()) co_return ErrorOfFailedIndex(*failed);
      if (context_.statement.caller->cancelled()) co_return absl::CancelledError("the caller went away");
      if (calls.in_flight->ended()) co_return Unavailable("this proxy is shutting down");
      const MonotonicTime now = calls.clock->Now();
      if (now >= context_.deadline())
        co_return absl::DeadlineExceededError(StrCat("the indexes of ", target_, " were not built in time"));
      co_await Callback<bool>(
          [&](auto then) { calls.timer->After(PauseBetweenLooks(now - began), [then] { then(true); }); });
    }
  }

  const std::string temporary_;
  const std::string time_series_;          // as in PipelineTarget
  const std::shared_ptr<StepOwner> step_;  // null below feature level 21
  std::optional<v1::Layout> layout_;       // set: the target is spread, and so is its successor
  bool is_new_series_ = false;
  bool may_exist_ = false;                                // the temporary collection
  std::shared_ptr<const v1::CollectionOptions> options_;  // of the target at the beginning; null: none
  std::vector<v1::Index> copied_;                         // those that the target had at the beginning
};

}  // namespace

std::unique_ptr<PipelineWriter> PipelineWriter::ForOut(const PipelineContext* context, const query::Output* output) {
  return std::make_unique<OutWriter>(context, *output);
}

}  // namespace terrane::proxy
