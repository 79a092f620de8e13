#include "tools/cutover/mongodb/arrival.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "common/base/units.h"
#include "document/shard_key.h"

namespace terrane::cutover::mongodb {
namespace {

struct AskedPlaces {
  v1::PlanArrivalRequest request;
  v1::PlanArrivalResponse response;  // has a place for each collection, or for none
};

absl::StatusOr<AskedPlaces> AskForPlaces(Side& mongodb, Side& terrane, const std::vector<Schema>& arriving) {
  AskedPlaces asked;
  for (const Schema& schema : arriving) {
    v1::PlanArrivalRequest::Arriving& one = *asked.request.add_collections();
    TERRANE_ASSIGN_OR_RETURN(const int64_t bytes, mongodb.EstimateBytes(schema));
    one.set_name(schema.name);
    one.set_bytes(bytes);
    one.set_sharded(!schema.copied_shard_key.empty());
    // MongoDB cannot tell the ids of a time series without reading all of it.
    one.set_stays_whole(schema.is_view() || schema.is_capped() || schema.is_time_series());
  }
  TERRANE_ASSIGN_OR_RETURN(asked.response, terrane.PlanArrival(asked.request));
  if (asked.response.places_size() != asked.request.collections_size()) asked.response.Clear();
  return asked;
}

// By a sample of the ids. With too few different ones, some shards get no part.
absl::StatusOr<v1::Layout> DivideIds(Side& mongodb, const Schema& schema, const v1::PlanArrivalResponse::Place& place) {
  constexpr int64_t kRangesForAPart = 16;
  v1::Layout layout;
  layout.add_shards(place.shards(0));
  const auto parts = static_cast<size_t>(place.shards_size());
  if (parts == 1) return layout;
  TERRANE_ASSIGN_OR_RETURN(const std::vector<Range> ranges,
                           mongodb.Split(schema, kRangesForAPart * place.shards_size()));
  std::vector<std::string> borders = {""};
  for (size_t i = 1; i < ranges.size(); ++i) borders.push_back(document::EncodeId(ranges[i].from));
  std::ranges::sort(borders);  // MongoDB has sorted them by the collation
  for (size_t part = 1; part < parts; ++part) {
    const std::string& border = borders[part * borders.size() / parts];
    if (border == borders[(part - 1) * borders.size() / parts]) continue;
    layout.add_shards(place.shards(static_cast<int>(part)));
    layout.add_split_points(border);
  }
  return layout;
}

}  // namespace

absl::Status LayOut(Side& mongodb, Side& terrane, std::vector<Schema>* arriving) {
  TERRANE_ASSIGN_OR_RETURN(const AskedPlaces asked, AskForPlaces(mongodb, terrane, *arriving));
  for (int i = 0; i < asked.response.places_size(); ++i) {
    if (asked.response.places(i).shards().empty()) continue;
    Schema& schema = (*arriving)[static_cast<size_t>(i)];
    TERRANE_ASSIGN_OR_RETURN(schema.layout, DivideIds(mongodb, schema, asked.response.places(i)));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Finding>> NotesOnArrival(Side& mongodb, Side& terrane) {
  TERRANE_ASSIGN_OR_RETURN(const Catalog source, mongodb.ReadCatalog());
  TERRANE_ASSIGN_OR_RETURN(const Catalog present, terrane.ReadCatalog());
  std::vector<Schema> arriving;
  for (const auto& [name, schema] : source) {
    if (!schema.is_refused && !present.contains(name)) arriving.push_back(schema);
  }
  TERRANE_ASSIGN_OR_RETURN(const AskedPlaces asked, AskForPlaces(mongodb, terrane, arriving));
  std::vector<Finding> notes;
  std::map<std::pair<std::string_view, std::string>, int64_t> whole;  // by database and shard
  for (int i = 0; i < asked.response.places_size(); ++i) {
    const v1::PlanArrivalResponse::Place& place = asked.response.places(i);
    const Schema& schema = arriving[static_cast<size_t>(i)];
    const int64_t bytes = asked.request.collections(i).bytes();
    if (place.shards_size() == 1) {
      whole[{schema.database(), place.shards(0)}] += bytes;
    } else if (place.shards().empty()) {
      notes.push_back(
          {.text = StrCat(schema.name, " (", FormatBytes(bytes), ") will lie on the shards by its shard key")});
    } else {
      notes.push_back(
          {.text = StrCat(schema.name, " (", FormatBytes(bytes), ") will be spread over ",
                          absl::StrJoin(place.shards(), ", "), " by ranges of _id, because ", place.reason())});
    }
  }
  for (const auto& [where, bytes] : whole) {
    notes.push_back({.text = StrCat("the unsharded collections of ", where.first, " (", FormatBytes(bytes),
                                    ") will lie on ", where.second)});
  }
  for (const std::string& warning : asked.response.warnings())
    notes.push_back({.text = warning, .remedy = "add shards before the cutover"});
  return notes;
}

}  // namespace terrane::cutover::mongodb
