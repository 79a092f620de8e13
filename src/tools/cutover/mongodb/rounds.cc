#include "tools/cutover/mongodb/rounds.h"

#include <algorithm>

#include "absl/container/flat_hash_set.h"
#include "common/base/plural.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "tools/cutover/mongodb/terrane_side.h"
#include "tools/cutover/record.h"

namespace terrane::cutover::mongodb {
namespace {

// Of each round, so that the position is stored now and then.
constexpr std::chrono::seconds kTimeForChanges(2);
constexpr std::chrono::seconds kBetweenRetriesOfProblems(1), kBetweenForeignNews(10);
// Events tell of most changes of the schema at once.
constexpr std::chrono::milliseconds kBetweenMirrors(1000), kBetweenMirrorsOfBuilds(200),
    kBetweenMongodbCatalogs(10'000);

bool HasAllIndexes(const State& state) {
  return std::ranges::all_of(state.collections, [](const auto& entry) { return entry.second.indexed; });
}

std::string Describe(const Change& change) {
  return StrCat(change.collection, " _id ", document::ToRelaxedJson(change.id));
}

}  // namespace

Rounds::Rounds(client::Client& client, Deployment mongodb, MongoConnection& impatient, const Plan& plan, Marker& marker,
               const SessionParts& parts)
    : client_(client),
      plan_(plan),
      marker_(marker),
      parts_(parts),
      state_(*parts.state),
      mongodb_side_(mongodb, plan, &marker, &impatient),
      terrane_side_(MakeTerraneSide(client, plan, parts.tool)),
      changes_(mongodb, plan, marker),
      passes_(plan, parts.state, [this](const std::string& name) { return CopierOf(name); }),
      told_foreign_writes_(state_.foreign_writes) {}

std::optional<Copier> Rounds::CopierOf(const std::string& name) {
  KnownSide& origin = state_.CopiesToTerrane() ? mongodb_ : terrane_;
  KnownSide& target = state_.CopiesToTerrane() ? terrane_ : mongodb_;
  const Schema *const from = origin.Find(name), *const to = target.Find(name);
  if (from == nullptr || to == nullptr || !state_.collections.contains(name)) return std::nullopt;
  return Copier{origin.side, *from, target.side, *to};
}

absl::Status Rounds::CheckGates() {
  TERRANE_RETURN_IF_ERROR(terrane_.Refresh());
  if (!state_.CopiesToTerrane()) return absl::OkStatus();
  std::string opened;
  for (auto& [name, progress] : state_.collections) {
    const Schema* const schema = terrane_.Find(name);
    if (schema == nullptr || (schema->gate.closed() && static_cast<int64_t>(schema->gate.number()) <= state_.gate))
      continue;
    progress.Restart("it was open in Terrane");
    opened = name;
  }
  if (opened.empty() || state_.gate != parts_.tool) return absl::OkStatus();
  TERRANE_RETURN_IF_ERROR(parts_.store());
  return Aborted(opened, " was opened in Terrane. The tool closes it, and undoes what it has taken");
}

absl::Status Rounds::LookAtSchema() {
  return Mirror(/*reads_mongodb=*/true);
}

absl::Status Rounds::Mirror(bool reads_mongodb) {
  if (reads_mongodb) {
    TERRANE_RETURN_IF_ERROR(mongodb_.Refresh());
    next_mongodb_catalog_ = Clock::System()->Now() + kBetweenMongodbCatalogs;
  }
  TERRANE_RETURN_IF_ERROR(CheckGates());
  std::vector<std::string> obstacles = other_obstacles_;
  TERRANE_RETURN_IF_ERROR(MirrorSchema(plan_, parts_, mongodb_, terrane_, &obstacles));
  constexpr size_t kMostObstacles = 100;
  obstacles.resize(std::min(obstacles.size(), kMostObstacles));
  state_.obstacles = std::move(obstacles);
  has_mirrored_ = true;
  const bool builds = !HasAllIndexes(state_) && !state_.HasPasses() && state_.obstacles.empty();
  next_mirror_ = Clock::System()->Now() + (builds ? kBetweenMirrorsOfBuilds : kBetweenMirrors);
  return absl::OkStatus();
}

absl::StatusOr<bool> Rounds::Run() {
  const WallTime start = Clock::System()->Wall();
  TERRANE_ASSIGN_OR_RETURN(bool is_complete, ReadMongodb());
  if (!state_.CopiesToTerrane()) {
    TERRANE_ASSIGN_OR_RETURN(const bool has_all_of_terrane, ReadTerrane());
    is_complete = is_complete && has_all_of_terrane;
  }
  TERRANE_ASSIGN_OR_RETURN(const bool has_series, CopySeries(is_complete));
  is_complete = is_complete && has_series;
  TellOfNews();
  const bool had_passes = state_.HasPasses();
  TERRANE_RETURN_IF_ERROR(passes_.TakeTurn());
  const MonotonicTime now = Clock::System()->Now();
  const bool is_pending = !HasAllIndexes(state_) || !state_.obstacles.empty();
  if (now >= next_mirror_ || (had_passes && !state_.HasPasses()) || (state_.IsClosed() && is_pending))
    TERRANE_RETURN_IF_ERROR(Mirror(now >= next_mongodb_catalog_ || (is_pending && !state_.HasPasses()) ||
                                   (is_pending && !state_.CopiesToTerrane())));
  TERRANE_RETURN_IF_ERROR(RetryProblems());
  TellOfNews();
  if (is_complete) {
    state_.equal_ms = start.count();
    ++state_.rounds;
  }
  // The side that opens must enforce each unique index.
  return is_complete && (!state_.IsClosed() || HasAllIndexes(state_) || !state_.obstacles.empty());
}

absl::Status Rounds::LosePosition(std::string* token, const std::string& why) {
  token->clear();
  state_.RestartPasses(why);
  TERRANE_RETURN_IF_ERROR(parts_.store());
  return Aborted(why);
}

absl::StatusOr<bool> Rounds::ReadMongodb() {
  // The passes read after the marker, and so after the position.
  if (state_.source_token.empty()) {
    TERRANE_ASSIGN_OR_RETURN(const Changes first, changes_.Read(""));
    if (first.token.empty()) return Unavailable("MongoDB has given no position in its changes");
    state_.source_token = first.token;
  }
  TERRANE_ASSIGN_OR_RETURN(const Marker::Written marker,
                           marker_.Write(/*follows_all_shards=*/state_.IsClosed(), state_.CopiedBackMs()));
  if (marker.number <= std::exchange(state_.number, marker.number))
    return LosePosition(&state_.source_token, "MongoDB has lost writes of the tool: it was restored");
  mongodb_side_.ReadAfter(marker.time);
  if (!has_mirrored_) TERRANE_RETURN_IF_ERROR(LookAtSchema());
  for (const MonotonicTime end = Clock::System()->Now() + kTimeForChanges; Clock::System()->Now() < end;) {
    const absl::StatusOr<Changes> changes = changes_.Read(PositionIn(/*of_mongodb=*/true));
    if (absl::IsOutOfRange(changes.status()))
      return LosePosition(&state_.source_token, "MongoDB's oplog has passed the tool");
    TERRANE_RETURN_IF_ERROR(changes.status());
    mongodb_side_.ReadAfter(changes->time);
    TERRANE_RETURN_IF_ERROR(Apply(*changes, /*of_mongodb=*/true));
    Advance(/*of_mongodb=*/true, changes->token);
    if (changes->marker >= marker.number || changes->reached >= marker.time) return true;
  }
  return false;
}

absl::StatusOr<bool> Rounds::ReadTerrane() {
  for (const MonotonicTime end = Clock::System()->Now() + kTimeForChanges; Clock::System()->Now() < end;) {
    const absl::StatusOr<Changes> changes = ReadTerraneChanges(client_, plan_, PositionIn(/*of_mongodb=*/false));
    if (absl::IsOutOfRange(changes.status())) return LosePosition(&state_.token, "Terrane no longer has its changes");
    TERRANE_RETURN_IF_ERROR(changes.status());
    if (state_.token.empty()) TERRANE_RETURN_IF_ERROR(LookAtSchema());
    TERRANE_RETURN_IF_ERROR(Apply(*changes, /*of_mongodb=*/false));
    Advance(/*of_mongodb=*/false, changes->token);
    if (!changes->more) return true;
  }
  return false;
}

const std::string& Rounds::PositionIn(bool of_mongodb) const {
  if (read_until_ && of_mongodb == state_.CopiesToTerrane()) return *read_until_;
  return of_mongodb ? state_.source_token : state_.token;
}

void Rounds::Advance(bool of_mongodb, const std::string& token) {
  if (!series_.empty() && of_mongodb == state_.CopiesToTerrane()) {
    read_until_ = token;
  } else {
    (of_mongodb ? state_.source_token : state_.token) = token;
  }
}

// Many changes concern the same times, so they are collected first.
absl::StatusOr<bool> Rounds::CopySeries(bool has_read_all) {
  constexpr std::chrono::seconds kLongestCollectingOfChanges(30);
  const MonotonicTime start = Clock::System()->Now();
  if (series_.empty()) {
    next_series_ = std::max(next_series_, start);
    return true;
  }
  const bool is_due =
      has_read_all ? state_.IsClosed() || start >= next_series_ : start >= next_series_ + kLongestCollectingOfChanges;
  if (!is_due) return false;
  for (auto& [name, changes] : series_) {
    const std::optional<Copier> copier = CopierOf(name);
    if (copier && copier->from.is_time_series())
      TERRANE_RETURN_IF_ERROR(changes.Copy(*copier, &state_.collections[name]));
  }
  series_.clear();
  if (const std::optional<std::string> token = std::exchange(read_until_, std::nullopt))
    Advance(state_.CopiesToTerrane(), *token);
  // The open side rests as long as it has worked.
  next_series_ = 2 * Clock::System()->Now() - start;
  return true;
}

void Rounds::ExpectSilence(int64_t time) {
  silent_after_ = time;
  late_write_.clear();
}

absl::Status Rounds::Apply(const Changes& changes, bool of_mongodb) {
  const KnownSide& side = of_mongodb ? mongodb_ : terrane_;
  const auto is_unknown = [&](const Change& change) { return side.Find(change.collection) == nullptr; };
  if (changes.of_schema || std::ranges::any_of(changes.documents, is_unknown)) TERRANE_RETURN_IF_ERROR(LookAtSchema());
  // Until the tool knew of a rename, it has read and written another collection than it meant.
  for (const std::string& name : changes.renamed) {
    if (state_.collections.contains(name)) state_.collections[name].Redo("renamed");
  }
  const bool is_foreign = of_mongodb && !state_.CopiesToTerrane();
  std::map<std::string, Ids> by_collection;
  absl::flat_hash_set<std::pair<std::string_view, std::string>> seen;
  for (const Change& change : changes.documents) {
    const Schema* const schema = side.Find(change.collection);
    // No transaction can write to these, so the tool's own writes look like those of others.
    if (is_foreign && (schema == nullptr || schema->is_capped() || schema->is_time_series())) continue;
    const bool is_by_server = schema != nullptr && change.is_delete && schema->expires();
    if (is_foreign && !is_by_server) {
      ++state_.foreign_writes;
      state_.last_foreign_write = Describe(change);
    } else if (state_.phase == Phase::kSwitching && change.time > silent_after_ && !is_by_server) {
      late_write_ = Describe(change);
    }
    if (schema != nullptr && schema->is_time_series()) {
      SeriesChanges& of_series = series_[change.collection];
      of_mongodb ? of_series.AddBucket(change.id) : of_series.AddMeasurement(change);
    } else if (seen.emplace(change.collection, document::EncodeKey(change.id)).second) {
      by_collection[change.collection].push_back(change.id);
    }
  }
  for (const auto& [name, ids] : by_collection) {
    if (const std::optional<Copier> copier = CopierOf(name); copier && is_foreign && !copier->from.is_time_series())
      TERRANE_RETURN_IF_ERROR(KeepForeignWrites(*copier, ids));
    TERRANE_RETURN_IF_ERROR(Sync(name, ids));
  }
  return absl::OkStatus();
}

// Terrane decides, so the tool undoes these writes. But they were acknowledged.
absl::Status Rounds::KeepForeignWrites(const Copier& copier, const Ids& ids) {
  TERRANE_RETURN_IF_ERROR(EnsureCollection(client_, kForeignWrites));
  return copier.ReadBoth(ids, [&](auto, const Documents& of_terrane, const Documents& of_mongodb) -> absl::Status {
    const absl::flat_hash_set<std::string_view> known(of_terrane.begin(), of_terrane.end());
    Documents entries;
    for (const std::string& bson : of_mongodb) {
      if (known.contains(bson)) continue;
      document::Builder entry = document::Builder().Append("collection", copier.to.name);
      entry.Append("time", document::Value::Date(Clock::System()->Wall().count()));
      entries.push_back(entry.AppendDocument("document", bson).Finish());
    }
    if (entries.empty()) return absl::OkStatus();
    TERRANE_ASSIGN_OR_RETURN(const client::InsertResult result, client_.Insert(kForeignWrites, entries));
    for (const v1::WriteError& error : result.errors)
      parts_.tell(StrCat(kForeignWrites, " cannot keep a document of ", copier.to.name, ": ", error.message()));
    return absl::OkStatus();
  });
}

absl::Status Rounds::Sync(const std::string& name, const Ids& ids) {
  const std::optional<Copier> copier = CopierOf(name);
  if (!copier || copier->from.is_view()) return absl::OkStatus();
  if (copier->from.is_time_series()) {  // then they are the names of problems
    SeriesChanges changes;
    for (const document::Value& id : ids) changes.AddTime(SeriesCopier(*copier).TimeOfName(id));
    return changes.Copy(*copier, &state_.collections[name]);
  }
  Copier::Problems problems;
  TERRANE_RETURN_IF_ERROR(copier->Sync(ids, &problems));
  Progress& progress = state_.collections[name];
  const size_t before = progress.problems.size();
  for (const document::Value& id : ids) progress.Resolve(id);
  for (const Problem& problem : problems) progress.Report(problem.id, problem.reason);
  if (progress.problems.size() > before) HurryProblems();  // its partner in a swap may be among the others
  return absl::OkStatus();
}

absl::Status Rounds::RetryProblems() {
  if (!state_.IsClosed() && Clock::System()->Now() < next_retry_) return absl::OkStatus();
  next_retry_ = Clock::System()->Now() + kBetweenRetriesOfProblems;
  for (auto& [name, progress] : state_.collections) {
    Ids ids;
    for (const auto& [key, problem] : progress.problems) ids.push_back(problem.id);
    if (!ids.empty()) TERRANE_RETURN_IF_ERROR(Sync(name, ids));
    if (progress.more_problems && progress.problems.size() < Progress::kMostProblems / 2)
      progress.Redo("there were more problem documents than the tool remembers");
  }
  return absl::OkStatus();
}

void Rounds::TellOfNews() {
  for (const auto& [name, progress] : state_.collections) {
    const std::optional<Copier> copier = CopierOf(name);
    if (!copier || copier->from.is_view()) continue;
    const std::string reason = progress.step == Progress::Step::kDone ? "" : progress.reason;
    if (std::exchange(told_passes_[name], reason) == reason) continue;
    parts_.tell(reason.empty() ? StrCat(name, ": ", tools::Plural(progress.rows, "document"), " done")
                               : StrCat(name, ": reading all documents (", reason, ")"));
  }
  std::erase_if(told_passes_, [](const auto& entry) { return entry.second.empty(); });
  for (const std::string& obstacle : state_.obstacles) {
    if (std::ranges::count(told_obstacles_, obstacle) == 0) parts_.tell(obstacle);
  }
  told_obstacles_ = state_.obstacles;
  if (state_.foreign_writes == told_foreign_writes_ || Clock::System()->Now() < next_foreign_news_) return;
  parts_.tell(StrCat("warning: another client has written to MongoDB after the switch, last to ",
                     state_.last_foreign_write, ". `terrane cutover status` tells more"));
  told_foreign_writes_ = state_.foreign_writes;
  next_foreign_news_ = Clock::System()->Now() + kBetweenForeignNews;
}

}  // namespace terrane::cutover::mongodb
