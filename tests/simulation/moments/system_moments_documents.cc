#include "simulation/moments/system_moments_documents.h"

#include "common/base/strings.h"
#include "document/builder.h"

namespace terrane::simulation {
namespace {

using document::Builder;

constexpr int64_t kRankStep = 10'000'000;  // leaves room for write and document
constexpr int64_t kRankSteps = 100;
constexpr int64_t kHighRank = kRankSteps * 2 / 3 * kRankStep;
constexpr size_t kFirstMiddle = 2;
constexpr size_t kLastMiddle = 8;

}  // namespace

std::string IdOfMomentDocument(size_t document) {
  return {static_cast<char>('a' + document)};
}

DocumentVersion DocumentVersion::Choose(Random& random, size_t document, int64_t write, uint64_t marked_permille) {
  const int64_t tie = write * static_cast<int64_t>(kMomentDocuments) + static_cast<int64_t>(document);
  return {.document = document,
          .write = write,
          .exists = true,
          .is_marked = random.Below(1000) < marked_permille,
          .rank = random.Between(0, kRankSteps - 1) * kRankStep + tie};
}

DocumentVersion DocumentVersion::Parse(std::string_view bson) {
  return {.document = static_cast<size_t>(document::FindDirect(bson, "_id")->AsString().front() - 'a'),
          .write = document::FindDirect(bson, "w")->AsInt64(),
          .exists = true,
          .is_marked = document::FindDirect(bson, "m")->AsBool(),
          .rank = document::FindDirect(bson, "r")->AsInt64()};
}

std::string DocumentVersion::ToUpdate() const {
  return Builder().Append("$set", Builder().Append("w", write).Append("r", rank).Append("m", is_marked)).Finish();
}

bool MomentQuery::Matches(const DocumentVersion& version) const {
  if (!version.exists) return false;
  switch (filter) {
    case Filter::kAll:
      return true;
    case Filter::kMarked:
      return version.is_marked;
    case Filter::kHighRanks:
      return version.rank >= kHighRank;
    case Filter::kMiddleKeys:
      return version.document >= kFirstMiddle && version.document <= kLastMiddle;
  }
  return false;
}

int64_t MomentQuery::PlaceOf(const DocumentVersion& version) const {
  if (order == Order::kRank) return version.rank;
  return order == Order::kFallingRank ? -version.rank : static_cast<int64_t>(version.document);
}

std::string MomentQuery::FilterBson() const {
  Builder bson;
  if (filter == Filter::kMarked) bson.Append("m", true);
  if (filter == Filter::kHighRanks) bson.Append("r", Builder().Append("$gte", kHighRank));
  if (filter == Filter::kMiddleKeys) {
    bson.Append(
        "_id",
        Builder().Append("$gte", IdOfMomentDocument(kFirstMiddle)).Append("$lte", IdOfMomentDocument(kLastMiddle)));
  }
  return bson.Finish();
}

std::string MomentQuery::SortBson() const {
  if (order != Order::kRank && order != Order::kFallingRank) return "";
  return Builder().Append("r", order == Order::kRank ? 1 : -1).Finish();
}

std::string MomentQuery::ToString() const {
  constexpr const char* kFilters[] = {"all documents", "marked documents", "high ranks", "the middle keys"};
  constexpr const char* kOrders[] = {" by key", " by rank", " by falling rank", ""};
  return StrCat(kFilters[static_cast<size_t>(filter)], kOrders[static_cast<size_t>(order)]);
}

}  // namespace terrane::simulation
