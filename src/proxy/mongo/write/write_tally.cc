#include "proxy/mongo/write/write_tally.h"

namespace terrane::mongo {

void WriteTally::CountUpdate(size_t index, int64_t matched, int64_t modified, std::string_view upserted_id) {
  if (!outcomes_.empty()) outcomes_[index] = {matched, modified, std::string(upserted_id), absl::OkStatus()};
  documents_ += matched;
  modified_ += modified;
  if (upserted_id.empty()) return;
  ++documents_;
  upserted_.Add(Object("index", static_cast<int32_t>(index)).AppendElement(FirstField(upserted_id).element));
}

void WriteTally::Fail(size_t index, const absl::Status& error, std::string_view inserted) {
  // Further errors have only their codes, so that those of 100,000 statements fit into an answer.
  constexpr size_t kDetailedBytes = size_t{4} << 20;
  first_error_.Update(error);
  if (!outcomes_.empty()) outcomes_[index].error = error;
  Builder described = Object("index", static_cast<int32_t>(index));
  if (error_bytes_ < kDetailedBytes) {
    AppendError(error, collection_, inserted, &described);
  } else {
    described.Append("code", static_cast<int32_t>(CodeOf(error))).Append("errmsg", "");
  }
  const std::string bson = described.Finish();
  error_bytes_ += bson.size();
  errors_.AddDocument(bson);
}

void WriteTally::AppendTo(bool of_update, Builder* reply) const {
  reply->Append("n", Narrow(documents_));
  if (of_update) reply->Append("nModified", Narrow(modified_));
  if (upserted_.size() > 0) reply->Append("upserted", upserted_);
  if (errors_.size() > 0) reply->Append("writeErrors", errors_);
}

}  // namespace terrane::mongo
