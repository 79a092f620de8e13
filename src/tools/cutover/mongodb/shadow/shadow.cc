#include "tools/cutover/mongodb/shadow/shadow.h"

#include <algorithm>

#include "common/base/clock.h"
#include "common/base/status.h"
#include "document/extended_json.h"

namespace terrane::cutover::mongodb {
namespace {

using document::Builder;

// Of one answer. The rest is not compared.
constexpr size_t kMostResults = 10'000, kMostResultBytes = 32 << 20;
constexpr int kLongestReadMs = 30'000;
constexpr int kLooksAtAnAnswer = 3;
// Terrane is slower if it takes this many times as long, and so many milliseconds more.
constexpr double kSlowerFactor = 2, kSlowerMs = 5;

struct Answer {
  absl::Status refusal;
  std::vector<std::string> documents;
  bool is_whole = true;
  double ms = 0;
};

absl::Status ReadResults(MongoSession& session, const ShadowRead& read, Answer* answer) {
  const Builder command = read.Fields().Append("maxTimeMS", kLongestReadMs);
  if (document::FindDirect(read.command, "count") || document::FindDirect(read.command, "distinct")) {
    TERRANE_ASSIGN_OR_RETURN(const std::string reply, session.Command(read.database, command));
    for (const document::Field& value : document::Fields(DocumentAt(reply, "values")))
      answer->documents.push_back(Builder().Append("value", value.value).Finish());
    if (document::FindDirect(reply, "n"))
      answer->documents.push_back(Builder().Append("count", NumberAt(reply, "n")).Finish());
    return absl::OkStatus();
  }
  TERRANE_ASSIGN_OR_RETURN(MongoBatch batch, session.OpenCursor(read.database, command));
  for (size_t bytes = 0;;) {
    for (const std::string_view result : batch.documents) {
      answer->is_whole = answer->documents.size() < kMostResults && bytes < kMostResultBytes;
      if (!answer->is_whole) return absl::OkStatus();
      bytes += answer->documents.emplace_back(result).size();
    }
    if (batch.is_last) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(batch, session.NextBatch(Builder().Append("batchSize", 2000)));
  }
}

absl::StatusOr<Answer> AnswerOf(MongoConnection& side, const ShadowRead& read) {
  TERRANE_ASSIGN_OR_RETURN(const std::unique_ptr<MongoSession> session, side.NewSession());
  Answer answer;
  const MonotonicTime start = Clock::System()->Now();
  answer.refusal = ReadResults(*session, read, &answer);
  answer.ms = std::chrono::duration<double, std::milli>(Clock::System()->Now() - start).count();
  const absl::Status& status = answer.refusal;
  if (absl::IsUnavailable(status) || absl::IsUnauthenticated(status) || absl::IsPermissionDenied(status)) return status;
  return answer;
}

bool TakesLonger(double mongodb_ms, double terrane_ms) {
  return terrane_ms > kSlowerFactor * mongodb_ms && terrane_ms > mongodb_ms + kSlowerMs;
}

double MedianOf(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return values.empty() ? 0 : values[values.size() / 2];
}

// The keys of the indexes in the chosen plans, by their names.
void CollectIndexes(std::string_view explained, std::map<std::string, std::string>* keys) {
  if (!TextAt(explained, "indexName").empty())
    keys->emplace(TextAt(explained, "indexName"), DocumentAt(explained, "keyPattern"));
  for (const document::Field& field : document::Fields(explained)) {
    if (field.value.IsContainer() && field.name != "rejectedPlans" && field.name != "command" &&
        field.name != "filter" && field.name != "parsedQuery")
      CollectIndexes(field.value.AsDocument(), keys);
  }
}

}  // namespace

double ShapeReport::MedianOfMongodb() const {
  return MedianOf(mongodb_ms);
}

double ShapeReport::MedianOfTerrane() const {
  return MedianOf(terrane_ms);
}

bool ShapeReport::IsSlower() const {
  return TakesLonger(MedianOfMongodb(), MedianOfTerrane());
}

std::string Shadow::MissingIndex(const ShadowRead& read) {
  const Builder explain = Builder().AppendDocument("explain", read.command).Append("verbosity", "queryPlanner");
  std::map<std::string, std::string> used;
  CollectIndexes(mongodb_.Command(read.database, explain).value_or(""), &used);
  if (used.empty()) return "";
  const auto present = terrane_.ReadAll(read.database, Builder().Append("listIndexes", read.collection));
  const auto own = mongodb_.ReadAll(read.database, Builder().Append("listIndexes", read.collection));
  if (!present.ok() || !own.ok()) return "";
  for (const std::string& index : *own) {
    const document::ValueView key(document::Type::kDocument, DocumentAt(index, "key"));
    const auto is_it = [&](const std::string& other) {
      return document::Equal(key, document::ValueView(document::Type::kDocument, DocumentAt(other, "key")));
    };
    if (used.contains(std::string(TextAt(index, "name"))) && std::ranges::none_of(*present, is_it))
      return StrCat("MongoDB uses the index ", TextAt(index, "name"), " on ", document::ToRelaxedJson(key),
                    ", which Terrane lacks");
  }
  return "";
}

// The first answers differ. That counts only if it is no tie, no lag, and no change of the data or of the time.
absl::Status Shadow::JudgeAnswer(const ShadowRead& read, ShapeReport* report) {
  const ShadowRead total = read.WithTotalOrder();
  std::string difference;
  for (int look = 0; look < kLooksAtAnAnswer; ++look) {
    TERRANE_ASSIGN_OR_RETURN(const Answer before, AnswerOf(mongodb_, total));
    if (options_.await_round && look > 0) TERRANE_RETURN_IF_ERROR(options_.await_round());
    TERRANE_ASSIGN_OR_RETURN(const Answer ours, AnswerOf(terrane_, total));
    if (!before.refusal.ok() || !ours.refusal.ok()) return absl::OkStatus();
    if (total.AreSame(before.documents, ours.documents)) {
      ++report->judged;
      return absl::OkStatus();
    }
    TERRANE_ASSIGN_OR_RETURN(const Answer after, AnswerOf(mongodb_, total));
    const bool has_one_answer = before.is_whole || document::FindDirect(total.command, "sort");
    if (!has_one_answer || !total.AreSame(before.documents, after.documents)) return absl::OkStatus();
    difference = total.DescribeDifference(before.documents, ours.documents);
  }
  ++report->judged;
  report->different = std::move(difference);
  return absl::OkStatus();
}

absl::Status Shadow::Replay(const ShadowRead& read) {
  const std::string shape = read.Shape();
  if (shapes_.size() == kMostShapes && !shapes_.contains(shape)) {
    ++left_out_;
    return absl::OkStatus();
  }
  ShapeReport& report = shapes_[shape];
  if (++report.calls > options_.samples) return absl::OkStatus();
  ++report.replayed;
  TERRANE_ASSIGN_OR_RETURN(Answer theirs, AnswerOf(mongodb_, read));
  if (!theirs.refusal.ok()) return absl::OkStatus();
  TERRANE_ASSIGN_OR_RETURN(Answer ours, AnswerOf(terrane_, read));
  if (report.mongodb_ms.empty()) report.missing_index = MissingIndex(read);
  if (!ours.refusal.ok() && !absl::IsDeadlineExceeded(ours.refusal)) {
    ++report.judged;
    report.refused = MessageOf(ours.refusal);
    return absl::OkStatus();
  }
  // The first read may have had to fill a cache.
  if (ours.refusal.ok() && TakesLonger(theirs.ms, ours.ms)) {
    TERRANE_ASSIGN_OR_RETURN(const Answer again, AnswerOf(terrane_, read));
    ours.ms = std::min(ours.ms, again.ms);
  }
  report.mongodb_ms.push_back(theirs.ms);
  report.terrane_ms.push_back(ours.ms);
  if (!ours.refusal.ok()) return absl::OkStatus();
  if (!report.different.empty() || read.AreSame(theirs.documents, ours.documents)) {
    ++report.judged;
    return absl::OkStatus();
  }
  return JudgeAnswer(read, &report);
}

}  // namespace terrane::cutover::mongodb
