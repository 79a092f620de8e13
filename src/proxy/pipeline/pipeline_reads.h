// Reads the collections of a pipeline from the shards, page by page, as its flow asks for them.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "document/pipeline/flow.h"
#include "proxy/pipeline/pipeline_context.h"
#include "proxy/pipeline/view_check.h"
#include "proxy/read/search.h"

namespace terrane::proxy {

// One caller at a time. It must live until its task has ended.
class PipelineReads final : public query::FlowHost {
 public:
  // `whole` includes its $out or $merge. `is_light`: as query::IsLight. `context` must outlive this object.
  PipelineReads(const PipelineContext* context, const query::Pipeline& whole, bool is_light);

  std::unique_ptr<query::Source> Read(const std::string& collection, const query::Pipeline& part) override;
  std::unique_ptr<query::Source> ReadSorted(const std::string& collection, const query::SortedRead& read) override;
  absl::StatusOr<std::optional<query::View>> ViewOf(const std::string& collection,
                                                    const query::Pipeline& reader) override;
  bool HasHintedOrder(const std::string& collection) const override;
  bool LacksNaturalOrder(const std::string& collection, const query::SortedRead& read) const override;
  std::string PreferredOrder(const std::string& collection, const query::SortedRead& read) const override;
  void NoteMerge(const std::string& collection, const query::Pipeline& merge) override;
  int64_t Examined() const override { return *examined_; }
  const query::Pace* pace() const override { return pace_ ? &*pace_ : nullptr; }
  bool WantsPause() override;

  // The views that the pipeline reads, directly or through others. Call it before the first pull.
  std::vector<NamedView> ViewsReadBy(const query::Pipeline& whole);
  // For a cursor whose batches show the latest changes: those of its transaction, or else of a new moment. Announce the first
  // batch before the flow is made, and call SettlePace after that.
  void BeginBatch(const Room& room);
  void SettlePace();
  void NoteResult(size_t bytes);
  bool IsBatchFull() const;
  // Call it before each series of pulls.
  void BeginTurn();
  // Call it after kWaiting, when more results are wanted. Reads the pages for which the flow waits, side by side. Ends on the
  // executor, unless the flow has little to do.
  Task<> Continue();
  // Call it before a pipeline sends a first batch that is not its last. A join holds documents of one read while it waits for
  // another, so no shard should name a later moment afterwards. Ends on the executor if it has asked shards.
  Task<> ConfirmMomentOfJoin();
  // Results have left. From now on, a read whose moment has passed continues at a later one.
  void KeepResults() { may_begin_again_ = false; }
  // Before that, such a read stops, and the pipeline must begin again.
  bool must_begin_again() const { return must_begin_again_; }

 private:
  struct Reading;
  class Reader;
  struct Known {
    std::shared_ptr<const OpenCollection> collection;  // null: there is none
    bool has_answered = false;
  };

  // Whether a name of Read means the collection that the request has named, and not the source of a view.
  bool IsOfStatement(const std::string& collection) const { return collection.empty() && source_.empty(); }
  std::string FullName(const std::string& collection) const;
  Task<> Begin(Reading* reading);
  v1::SearchOptions OptionsFor(const std::string& collection) const;
  absl::StatusOr<Query> QueryOf(const StatementContext& statement, const Reading& reading) const;
  Room RoomOfPage(Reading* reading) const;
  void Take(Reading* reading, WalkPage page);
  // Returns whether the read must begin again.
  bool Failed(Reading* reading, const absl::Status& status);

  const PipelineContext& context_;
  const bool writes_;
  const bool ignores_order_of_fields_;
  int64_t quick_bytes_;                 // so much more input may be handled on the threads that bring it
  std::map<std::string, Known> known_;  // by the names of Read. A name keeps its meaning once a shard has answered
  std::vector<std::shared_ptr<Reading>> wanted_;
  // The views are those of one moment, so they have no cycle.
  std::shared_ptr<const routing::ChunkMap> views_;
  std::string source_;  // the collection below the pipeline's own view; empty: it has none
  // Answers add to it on their threads.
  const std::shared_ptr<std::atomic<int64_t>> examined_ = std::make_shared<std::atomic<int64_t>>(0);
  std::optional<query::Pace> pace_;
  std::shared_ptr<const Reading> paced_;  // may be null
  MonotonicTime turn_ends_;
  bool has_paused_ = false;
  bool may_begin_again_ = true;
  bool must_begin_again_ = false;
};

}  // namespace terrane::proxy
