#include "tools/cutover/mysql/log_follower.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "tools/cutover/mysql/catalog.h"
#include "tools/cutover/mysql/server_checks.h"
#include "tools/cutover/record.h"
#include "tools/relational/sql_text.h"

namespace terrane::cutover {
namespace {

constexpr size_t kKeyMemory = 16 << 20;
// A marker is always on its way while the follower reads.
constexpr std::chrono::seconds kLogPatience(30);
constexpr size_t kConversionsInASelect = 200;

bool IsAlreadyUtf8(const relational::Column& column, const std::string& cell) {
  if (column.kind != relational::Kind::kText || column.charset.starts_with("utf8") || column.charset == "ascii")
    return true;
  return column.charset == "latin1" && std::all_of(cell.begin(), cell.end(), absl::ascii_isascii);
}

}  // namespace

LogFollower::LogFollower(Sides sides, const relational::Mapping& mapping, Marker* marker, ToTerrane* copier,
                         State* state, std::function<absl::Status()> between)
    : sides_(sides),
      mapping_(mapping),
      marker_(*marker),
      copier_(*copier),
      state_(*state),
      between_(std::move(between)),
      collector_(sides.model, marker->table(), mapping.name, kKeyMemory) {}

void LogFollower::RedoAll(const std::string& why) {
  for (auto& [name, progress] : state_.collections) progress.Redo(why);
}

absl::Status LogFollower::Connect() {
  relational::LogPosition position = state_.position;
  if (position.file.empty()) {
    TERRANE_ASSIGN_OR_RETURN(position, EndOfLog(sides_.mysql));
    TERRANE_RETURN_IF_ERROR(CheckModel(sides_.mysql, mapping_, sides_.model));
    TERRANE_ASSIGN_OR_RETURN(const Marker::Rows rows, marker_.Read());
    last_number_ = rows.number;
    RedoAll("the tool has no position in the log");
  }
  TERRANE_ASSIGN_OR_RETURN(log_, Connection::Open(mapping_.source, kLogPatience));
  return log_->StartLog(position);
}

absl::Status LogFollower::CatchUp() {
  if (log_ == nullptr) TERRANE_RETURN_IF_ERROR(Connect());
  const int64_t number = RandomNumber();
  TERRANE_RETURN_IF_ERROR(marker_.Write(number));
  TERRANE_ASSIGN_OR_RETURN(const relational::LoggedMarker marker, ReadUntil(number));
  TERRANE_RETURN_IF_ERROR(Copy(collector_.Take()));
  if (collector_.HasPreparedTransactions()) return absl::OkStatus();
  state_.position = marker.position;
  state_.number = number;
  return absl::OkStatus();
}

absl::StatusOr<relational::LoggedMarker> LogFollower::ReadUntil(int64_t number) {
  while (true) {
    TERRANE_ASSIGN_OR_RETURN(const std::string_view event, log_->NextEvent());
    TERRANE_RETURN_IF_ERROR(decoder_.Read(event, collector_));
    if (const std::optional<relational::LoggedMarker> marker = collector_.TakeMarker()) {
      if (!last_number_ && marker->number != state_.number) {
        RedoAll("the log does not have the last marker at its place: it was reset, or the server is another one");
      } else if (last_number_ && marker->before != *last_number_) {
        RedoAll("the marker row has changed without the log: the server was restored, or is another one");
      }
      last_number_ = marker->number;
      if (marker->number == number) return *marker;
    }
    TERRANE_RETURN_IF_ERROR(sides_.mysql.CheckAlive());
    if (collector_.IsFull()) {
      TERRANE_RETURN_IF_ERROR(Copy(collector_.Take()));
      TERRANE_RETURN_IF_ERROR(between_());
    }
  }
}

absl::Status LogFollower::Copy(relational::LoggedChanges changes) {
  const relational::Model& model = sides_.model;
  if (changes.definitions) TERRANE_RETURN_IF_ERROR(CheckModel(sides_.mysql, mapping_, model));
  for (const auto& [collection, why] : changes.collections)
    state_.collections[model.shapes[collection].collection].Redo(why);
  std::vector<Ids> ids(model.shapes.size());
  for (const auto& [number, logged] : changes.keys) {
    const relational::Watch& watch = collector_.watches()[number];
    std::vector<relational::Key> keys(logged.begin(), logged.end());
    TERRANE_RETURN_IF_ERROR(ConvertToUtf8(watch, &keys));
    if (watch.cascade) {
      TERRANE_RETURN_IF_ERROR(copier_.SyncChildren(*watch.cascade, keys));
    } else {
      for (const relational::Key& key : keys)
        ids[watch.collection].push_back(model.shapes[watch.collection].IdOfKey(key));
    }
  }
  for (size_t i = 0; i < ids.size(); ++i) TERRANE_RETURN_IF_ERROR(copier_.Sync(i, ids[i]));
  return absl::OkStatus();
}

// Only the server knows its character sets exactly: its latin1 is Windows-1252.
absl::Status LogFollower::ConvertToUtf8(const relational::Watch& watch, std::vector<relational::Key>* keys) {
  using Conversion = std::pair<const relational::Column*, std::string*>;
  std::vector<Conversion> conversions;
  for (relational::Key& key : *keys) {
    for (size_t i = 0; i < key.size(); ++i) {
      const relational::Column& column = sides_.model.tables.at(watch.table).columns[watch.columns[i]];
      if (!IsAlreadyUtf8(column, key[i])) conversions.emplace_back(&column, &key[i]);
    }
  }
  return InParts<Conversion>(conversions, kConversionsInASelect, [&](std::span<const Conversion> part) -> absl::Status {
    std::vector<std::string> cells;
    for (const auto& [column, cell] : part)
      cells.push_back(
          StrCat("CONVERT(", relational::BytesLiteral(*cell), " USING ", relational::QuoteName(column->charset), ")"));
    TERRANE_ASSIGN_OR_RETURN(const auto rows, sides_.mysql.Query("SELECT " + relational::Joined(cells, ", ")));
    for (size_t i = 0; i < part.size(); ++i) *part[i].second = rows.at(0)[i].value_or("");
    return absl::OkStatus();
  });
}

}  // namespace terrane::cutover
