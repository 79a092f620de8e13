#include "tools/cutover/mysql/pass.h"

#include <algorithm>
#include <set>

#include "document/builder.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"
#include "tools/relational/selects.h"

namespace terrane::cutover {
namespace {

// Whether a key may come back changed from its way through UTF-8. The server shows rare letters of ENUM labels as "?".
bool MayLoseLetters(const relational::Member& member) {
  const relational::Column& column = member.column;
  return column.kind == relational::Kind::kEnum ||
         (column.kind == relational::Kind::kText && !column.charset.starts_with("utf") && column.charset != "latin1");
}

// A row that is not found by its key would be taken for a deleted one, also by the comparison.
absl::StatusOr<Ids> CheckedIdsOfRows(Connection& mysql, const relational::Shape& shape, const std::string& condition) {
  if (std::none_of(shape.id.begin(), shape.id.end(), MayLoseLetters))
    return IdsOfRows(mysql, shape, nullptr, condition);
  Ids ids, lost;
  TERRANE_RETURN_IF_ERROR(InSnapshot(mysql, [&]() -> absl::Status {
    TERRANE_ASSIGN_OR_RETURN(ids, IdsOfRows(mysql, shape, nullptr, condition));
    TERRANE_ASSIGN_OR_RETURN(lost, IdsWithoutRow(mysql, shape, ids));
    return absl::OkStatus();
  }));
  std::set<std::string> seen;
  for (const document::Value& id : ids) {
    if (!seen.insert(document::EncodeKey(id)).second) lost.push_back(id);
  }
  if (lost.empty()) return ids;
  return FailedPrecondition("table ", shape.root.table.name.table, ": the key ", document::ToRelaxedJson(lost.front()),
                            " does not name exactly one row when it is written in UTF-8. Change the key's columns to "
                            "VARCHAR with utf8mb4, or to VARBINARY");
}

absl::StatusOr<size_t> StepThroughRows(Sides sides, size_t collection, Copier& copier, Progress* progress) {
  const relational::Shape& shape = sides.model.shapes[collection];
  std::optional<relational::Key> after;
  if (progress->after.type() != document::Type::kNull) {
    TERRANE_ASSIGN_OR_RETURN(after, shape.KeyOfId(progress->after));
  }
  TERRANE_ASSIGN_OR_RETURN(const Ids ids, CheckedIdsOfRows(sides.mysql, shape, NextByKey(shape, after, kBatchIds)));
  TERRANE_RETURN_IF_ERROR(copier.Sync(collection, ids));
  progress->rows += std::ssize(ids);
  if (ids.size() < kBatchIds) {
    progress->step = Progress::Step::kDocuments;
    progress->estimate = progress->rows;
  } else {
    progress->after = ids.back();
  }
  return ids.size();
}

absl::StatusOr<size_t> StepThroughDocuments(Sides sides, size_t collection, Copier& copier, Progress* progress) {
  const relational::Shape& shape = sides.model.shapes[collection];
  v1::FindRequest request;
  request.set_collection(shape.collection);
  request.set_projection(document::Builder().Append("_id", 1).Finish());
  request.set_limit(kBatchIds);
  request.set_resume_token(progress->token);
  v1::FindResponse page;
  Ids ids;
  std::string token;
  TERRANE_RETURN_IF_ERROR(sides.terrane.ReadStream(request, &page, [&] {
    for (const std::string& found : page.documents())
      ids.emplace_back(document::FindDirect(found, "_id").value_or(document::ValueView()));
    token = page.resume_token();
    return absl::OkStatus();
  }));
  const size_t count = ids.size();
  // A cascade may have passed through a row that had no document yet. Then nothing else names its children.
  const auto passes_rows = [&](const relational::Cascade& cascade) {
    return cascade.collection == collection && cascade.via;
  };
  if (std::none_of(sides.model.cascades.begin(), sides.model.cascades.end(), passes_rows)) {
    TERRANE_ASSIGN_OR_RETURN(ids, IdsWithoutRow(sides.mysql, shape, ids));
  }
  TERRANE_RETURN_IF_ERROR(copier.Sync(collection, ids));
  progress->documents += static_cast<int64_t>(count);
  progress->token = count < kBatchIds ? "" : token;
  if (count < kBatchIds) progress->step = Progress::Step::kDone;
  return count;
}

}  // namespace

absl::StatusOr<size_t> StepOfPass(Sides sides, size_t collection, Copier& copier, Progress* progress) {
  return progress->step == Progress::Step::kRows ? StepThroughRows(sides, collection, copier, progress)
                                                 : StepThroughDocuments(sides, collection, copier, progress);
}

}  // namespace terrane::cutover
