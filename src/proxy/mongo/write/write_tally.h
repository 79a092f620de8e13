// Adds up the results of the statements of an insert, update or delete. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/mongo/protocol/errors.h"
#include "terrane/v1/documents.pb.h"

namespace terrane::mongo {

class WriteTally {
 public:
  // Of one statement. That of an insert has at most an error.
  struct Outcome {
    int64_t documents = 0;  // matched or deleted
    int64_t modified = 0;
    std::string upserted_id;
    absl::Status error;
  };

  // `collection` must outlive this object.
  WriteTally(std::string_view collection, bool ordered) : collection_(collection), ordered_(ordered) {}

  bool ordered() const { return ordered_; }
  // Whether no further statement may run.
  bool stopped() const { return ordered_ && errors_.size() > 0; }

  const absl::Status& first_error() const { return first_error_; }
  // Call it first, to get `outcomes` besides the sums.
  void KeepOutcomes(size_t statements) { outcomes_.resize(statements); }
  const std::vector<Outcome>& outcomes() const { return outcomes_; }

  void CountInserts(int64_t documents) {
    documents_ += documents;
    inserted_ += documents;
  }
  void CountDelete(size_t index, int64_t deleted) {
    CountUpdate(index, deleted, 0, "");
    deleted_ += deleted;
  }
  // `upserted_id`: {_id: ..}, or empty.
  void CountUpdate(size_t index, int64_t matched, int64_t modified, std::string_view upserted_id);
  // `inserted`: the document of an insert.
  void Fail(size_t index, const absl::Status& error, std::string_view inserted = {});

  int64_t inserted() const { return inserted_ + upserted_.size(); }
  int64_t modified() const { return modified_; }
  int64_t deleted() const { return deleted_; }
  void AppendTo(bool of_update, Builder* reply) const;

 private:
  const std::string_view collection_;
  const bool ordered_;
  int64_t documents_ = 0;
  int64_t modified_ = 0;
  int64_t inserted_ = 0;
  int64_t deleted_ = 0;
  std::vector<Outcome> outcomes_;
  ArrayBuilder upserted_;
  ArrayBuilder errors_;
  absl::Status first_error_;
  size_t error_bytes_ = 0;
};

}  // namespace terrane::mongo
