#include "tools/importer/collection_copy.h"

#include <algorithm>
#include <cstdlib>
#include <thread>

#include "absl/strings/str_format.h"
#include "client/collection_options.h"
#include "common/base/clock.h"
#include "common/base/plural.h"
#include "common/base/polling.h"
#include "document/collection_kind.h"
#include "document/extended_json.h"
#include "tools/importer/comparison.h"
#include "tools/importer/source_schema.h"
#include "tools/importer/visible_key.h"

namespace terrane::tools {
namespace {

// Batches end out of order, so a killed copy leaves gaps among its last ones. This many for each worker are sent again.
constexpr int64_t kBatchesSentAgain = 4;
constexpr size_t kComparisonMemory = size_t{32} << 20;
constexpr int64_t kComparedBetweenUpdates = 100;

// The progress of one pass over a collection.
class PassProgress {
 public:
  PassProgress(ProgressLine& line, std::string title, int64_t first, int64_t total)
      : line_(line), title_(std::move(title)), first_(first), total_(total) {}

  void Show(int64_t done) const {
    if (done <= first_) return;
    const int64_t total = std::max(total_, done);
    const double fraction = static_cast<double>(done) / static_cast<double>(total);
    const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start_;
    const double rate = static_cast<double>(done - first_) / time.count();
    line_.Update(StrCat(title_, "  ", ProgressBar(fraction, 10), absl::StrFormat(" %2.0f %%  ", 100 * fraction),
                        Count(done), " of ~", Count(total), "  ", Count(static_cast<int64_t>(rate)), "/s  ETA ",
                        FormatMillis(1000 * static_cast<double>(total - done) / rate)));
  }

 private:
  ProgressLine& line_;
  const std::string title_;
  const int64_t first_, total_;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

bool TargetRefuses(const absl::Status& status) {
  return absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) || absl::IsAlreadyExists(status) ||
         absl::IsUnimplemented(status);
}

// "_id 7: REASON". The position in the source names a document only if its `_id` cannot be read.
std::string RefusalText(const RefusedDocument& refused) {
  const absl::StatusOr<std::string> bson = document::DocumentFromJson(refused.text, document::JsonMode::kQuery);
  const std::optional<document::ValueView> id = bson.ok() ? document::FindDirect(*bson, "_id") : std::nullopt;
  if (!id) return refused.why;
  return StrCat("_id ", document::ToRelaxedJson(*id), refused.why.substr(refused.place.ToString().size()));
}

class CollectionCopy {
 public:
  CollectionCopy(MongoSource& source, const SourceCollection& collection, client::Client& target,
                 const CopyOptions& options, ProgressLine& line)
      : source_(source), collection_(collection), target_(target), options_(options), line_(line) {}

  absl::StatusOr<CopyResult> Run() {
    TERRANE_RETURN_IF_ERROR(CheckInterrupt());
    if (collection_.name.starts_with("system.")) {
      return CopyResult{.not_copied = {"the collection: Terrane has no system collections"}};
    }
    TERRANE_RETURN_IF_ERROR(DescribeSource());
    const absl::Status opened = OpenTarget();
    if (absl::IsInvalidArgument(opened) || absl::IsNotFound(opened)) {
      return CopyResult{.not_copied = {StrCat("the collection: ", MessageOf(opened))}};
    }
    TERRANE_RETURN_IF_ERROR(opened);
    if (is_view()) {
      TERRANE_RETURN_IF_ERROR(SetOptions());
      return std::move(result_);
    }
    TERRANE_RETURN_IF_ERROR(SetKind());
    const int64_t skip = GuessResumePosition();
    if (skip > 0) line_.Keep(StrCat(name_, ": resuming after ", Plural(skip, "document")));
    if (!options_.compare_only) TERRANE_RETURN_IF_ERROR(CopyDocuments(skip));
    TERRANE_RETURN_IF_ERROR(CopyIndexes());
    TERRANE_RETURN_IF_ERROR(Compare());
    if (skip > 0 && result_.missing.count > 0) {
      line_.Keep(
          StrCat(name_, ": ", Plural(result_.missing.count, "document"), " missing; reading from the beginning"));
      TERRANE_RETURN_IF_ERROR(CopyDocuments(0));
      TERRANE_RETURN_IF_ERROR(Compare());
    }
    TERRANE_RETURN_IF_ERROR(SetOptions());
    return std::move(result_);
  }

 private:
  client::CallOptions Call() const { return {.deadline = options_.import.deadline}; }
  absl::Status CheckInterrupt() const {
    return options_.import.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
  }

  bool is_view() const { return collection_.type == "view"; }

  absl::Status Configure(const v1::CollectionOptions& options, bool create) {
    v1::ConfigureCollectionRequest request;
    request.set_name(name_);
    request.set_create(create);
    *request.mutable_options() = options;
    TERRANE_ASSIGN_OR_RETURN(const auto response, client::ConfigureCollection(target_, request, Call()));
    return UseShardKeyOf(response.collection());
  }

  // Only an empty collection becomes a time series or clustered.
  absl::Status SetKind() {
    if (options_.compare_only || !document::HasKind(wanted_)) return absl::OkStatus();
    absl::Status status = Configure(document::KindOf(wanted_), /*create=*/false);
    if (!TargetRefuses(status)) return status;
    (wanted_.has_time_series() || wanted_.has_expire_after_seconds() ? result_.not_copied : result_.notes)
        .push_back(
            StrCat(wanted_.has_time_series() ? "option timeseries: " : "option clusteredIndex: ", MessageOf(status)));
    document::ClearKindAndExpiry(&wanted_);
    return absl::OkStatus();
  }

  // The validator comes after the documents, because older ones need not match it.
  absl::Status SetOptions() {
    if (options_.compare_only || wanted_.ByteSizeLong() == 0) return absl::OkStatus();
    absl::Status status = Configure(wanted_, /*create=*/false);
    if (!TargetRefuses(status)) return status;
    result_.not_copied.push_back(StrCat("the options: ", MessageOf(status)));
    return absl::OkStatus();
  }

  absl::Status DescribeSource() {
    TERRANE_ASSIGN_OR_RETURN(const std::vector<std::string> indexes,
                             is_view() ? std::vector<std::string>() : source_.Indexes(collection_));
    SourceSchema schema = TranslateSchema(collection_.options, indexes);
    indexes_ = std::move(schema.indexes);
    result_.not_copied = std::move(schema.not_copied);
    wanted_ = std::move(schema.options);
    // Only the progress needs the number, and a server may give up counting a large collection.
    if (!is_view()) estimate_ = source_.EstimateCount(collection_).value_or(0);
    return absl::OkStatus();
  }

  absl::Status OpenTarget() {
    TERRANE_ASSIGN_OR_RETURN(const v1::ListCollectionsResponse list, target_.ListCollections(Call()));
    for (const v1::CollectionInfo& info : list.collections()) {
      if (info.collection().name() != name_) continue;
      stored_ = info.documents();
      for (const v1::Index& own : info.collection().indexes()) {
        if (own.name() == "_id_") continue;  // every collection of MongoDB has it
        if (document::IsTimeIndex(info.collection().options(), own.name())) continue;
        if (std::ranges::any_of(indexes_, [&](const v1::Index& index) { return IndexesAgree(own, index); })) continue;
        result_.notes.push_back(StrCat("index ", own.name(), " is only here",
                                       own.has_expire_after_seconds() ? ", and deletes expired documents" : ""));
      }
      return UseShardKeyOf(info.collection());
    }
    if (options_.compare_only) return NotFound("it does not exist here");
    if (v1::CollectionOptions first = wanted_;
        first.has_view_on() || first.has_capped_bytes() || first.has_collation()) {
      first.clear_validator();
      document::ClearKindAndExpiry(&first);
      absl::Status status = Configure(first, /*create=*/true);
      result_.created = status.ok();
      if (!TargetRefuses(status)) return status;
      if (is_view()) return InvalidArgument(MessageOf(status));
    }
    v1::CreateUnshardedRequest request;
    request.set_name(name_);
    TERRANE_ASSIGN_OR_RETURN(const auto created, target_.CreateUnsharded(std::move(request), Call()));
    result_.created = true;
    return UseShardKeyOf(created.collection());
  }

  absl::Status UseShardKeyOf(const v1::Collection& collection) {
    has_collation_ = collection.options().has_collation();
    TERRANE_ASSIGN_OR_RETURN(shard_key_, VisibleKeyOf(collection));
    return absl::OkStatus();
  }

  int64_t GuessResumePosition() const {
    if (options_.compare_only || options_.import.mode == ImportMode::kUpsert) return 0;
    return std::max<int64_t>(0,
                             stored_ - kBatchesSentAgain * options_.import.workers * options_.import.batch_documents);
  }

  absl::Status CopyDocuments(int64_t skip) {
    ImportOptions options = options_.import;
    options.collection = name_;
    options.shard_key = shard_key_;
    options.has_collation = has_collation_;
    if (wanted_.has_capped_bytes()) options.workers = 1;  // it keeps the order
    if (options.mode == ImportMode::kInsert) options.mode = ImportMode::kKeep;
    result_.refused = {};
    const PassProgress progress(line_, name_ + "  copying", skip, estimate_);
    ImportProgress done;
    TERRANE_RETURN_IF_ERROR(Import(
        target_, *source_.Read(collection_, skip), options,
        [&](const ImportProgress& now) { progress.Show(skip + now.documents + now.refused); },
        [&](const RefusedDocument& refused) {
          if (++result_.refused.count <= options_.named) result_.refused.names.push_back(RefusalText(refused));
        },
        &done));
    result_.written += done.documents - done.unchanged;
    return absl::OkStatus();
  }

  // Creates all before it waits for one, so that they share a pass over the documents.
  absl::Status CopyIndexes() {
    if (indexes_.empty()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const v1::ListIndexesResponse present, target_.ListIndexes(name_, Call()));
    std::vector<absl::StatusOr<v1::Index>> begun;
    for (const v1::Index& index : indexes_) {
      TERRANE_RETURN_IF_ERROR(CheckInterrupt());
      begun.push_back(BeginIndex(index, present));
      if (!TargetRefuses(begun.back().status())) TERRANE_RETURN_IF_ERROR(begun.back().status());
    }
    for (size_t i = 0; i < begun.size(); ++i) {
      absl::Status status = begun[i].ok() ? AwaitIndex(*begun[i]) : begun[i].status();
      if (status.ok()) {
        ++result_.indexes;
      } else if (TargetRefuses(status) || absl::IsNotFound(status)) {
        result_.not_copied.push_back(StrCat("index ", indexes_[i].name(), ": ", MessageOf(status)));
      } else {
        return status;
      }
    }
    return absl::OkStatus();
  }

  // Drivers do not see the index that a time series has by itself.
  static bool StandsFor(const v1::ListIndexesResponse& list, const v1::IndexInfo& one, const v1::Index& wanted) {
    return IndexesAgree(one.index(), wanted) && !document::IsTimeIndex(list.kind(), one.index().name());
  }

  // Returns the definition to wait for.
  absl::StatusOr<v1::Index> BeginIndex(const v1::Index& index, const v1::ListIndexesResponse& present) {
    const auto agrees = [&](const v1::IndexInfo& info) { return StandsFor(present, info, index); };
    if (options_.compare_only || std::ranges::any_of(present.indexes(), agrees)) return index;
    v1::CreateIndexRequest request;
    request.set_collection(name_);
    *request.mutable_index() = index;
    if (has_collation_ && index.collation().empty()) request.mutable_index()->set_collation(R"({"locale": "simple"})");
    TERRANE_ASSIGN_OR_RETURN(const v1::CreateIndexResponse created, target_.CreateIndex(std::move(request), Call()));
    return created.index();
  }

  absl::Status AwaitIndex(const v1::Index& index) {
    const MonotonicTime began = Clock::System()->Now();
    while (true) {
      TERRANE_RETURN_IF_ERROR(CheckInterrupt());
      TERRANE_ASSIGN_OR_RETURN(const v1::ListIndexesResponse list, target_.ListIndexes(name_, Call()));
      const auto found =
          std::ranges::find_if(list.indexes(), [&](const v1::IndexInfo& info) { return StandsFor(list, info, index); });
      if (found == list.indexes().end()) return NotFound("no index here has its key and options");
      if (found->index().state() == v1::Index::READY) return absl::OkStatus();
      if (found->index().state() == v1::Index::FAILED) {
        return FailedPrecondition(found->index().problem(), ". Drop it, correct the documents, and import again");
      }
      line_.Update(StrCat(name_, "  building index ", index.name(), "  ", Count(found->documents_added()), " of ",
                          Count(found->documents()), found->waiting().empty() ? "" : "; waits: " + found->waiting()));
      std::this_thread::sleep_for(PauseBetweenLooks(Clock::System()->Now() - began));
    }
  }

  // Reads the sides in turn. If they have the same order, equal documents cancel at once and no file is needed.
  absl::Status ReadBothSides(Comparison& comparison) {
    const PassProgress progress(line_, name_ + "  comparing", 0, estimate_);
    std::unique_ptr<formats::DocumentReader> source = source_.Read(collection_, 0);
    std::unique_ptr<client::Cursor> target = target_.Find(name_, {.idle_deadline = options_.import.deadline});
    result_.source_documents = 0;
    for (int64_t read = 0; source != nullptr || target != nullptr; ++read) {
      TERRANE_RETURN_IF_ERROR(CheckInterrupt());
      if (read % kComparedBetweenUpdates == 0) progress.Show(read);
      if (source != nullptr) {
        TERRANE_ASSIGN_OR_RETURN(const std::optional<formats::FoundDocument> found, source->Next());
        if (found) {
          ++result_.source_documents;
          TERRANE_RETURN_IF_ERROR(comparison.AddSource(found->text));
        } else {
          source.reset();
        }
      }
      if (target != nullptr) {
        TERRANE_ASSIGN_OR_RETURN(const std::optional<std::string> stored, target->Next());
        if (stored) {
          TERRANE_RETURN_IF_ERROR(comparison.AddTarget(*stored));
        } else {
          target.reset();
        }
      }
    }
    return absl::OkStatus();
  }

  absl::Status Compare() {
    const char* const directory = std::getenv("TMPDIR");
    Comparison comparison(
        shard_key_, WithExpiryAsIndex(indexes_, wanted_),
        TallyTable(directory != nullptr && *directory != '\0' ? directory : "/tmp", kComparisonMemory));
    TERRANE_RETURN_IF_ERROR(ReadBothSides(comparison));
    result_.compared = true;
    result_.missing = result_.extra = result_.different = {};
    result_.expired = 0;
    return comparison.Finish(Clock::System()->Wall().count(), [this](Difference difference, std::string_view key) {
      Record(difference, key);
      return CheckInterrupt();
    });
  }

  void Record(Difference difference, std::string_view key) {
    if (difference == Difference::kExpired) {
      ++result_.expired;
      return;
    }
    NamedDocuments& list = difference == Difference::kMissing ? result_.missing
                           : difference == Difference::kExtra ? result_.extra
                                                              : result_.different;
    if (++list.count <= options_.named) list.names.push_back(document::ToRelaxedJson(key));
  }

  MongoSource& source_;
  const SourceCollection& collection_;
  client::Client& target_;
  const CopyOptions& options_;
  ProgressLine& line_;
  const std::string name_ = collection_.FullName();
  std::vector<v1::Index> indexes_;  // of the source
  v1::CollectionOptions wanted_;
  bool has_collation_ = false;           // the collection here
  int64_t estimate_ = 0;                 // documents in the source
  int64_t stored_ = 0;                   // documents in the target at the start
  document::ShardKeyPattern shard_key_;  // of the target
  CopyResult result_;
};

}  // namespace

absl::StatusOr<CopyResult> CopyCollection(MongoSource& source, const SourceCollection& collection,
                                          client::Client& target, const CopyOptions& options, ProgressLine& progress) {
  return CollectionCopy(source, collection, target, options, progress).Run();
}

}  // namespace terrane::tools
