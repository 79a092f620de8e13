// A mapping that is bound to the columns of its tables, and the documents that it makes of rows. Pure.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/relational/mapping.h"
#include "tools/relational/values.h"

namespace terrane::relational {

struct TableShape {
  Table table;
  std::vector<Member> members;  // one for each column
  std::vector<size_t> key;      // positions of columns
};

struct Embedding {
  std::string field;
  TableShape rows;
  std::vector<size_t> by;  // the columns that hold the parent's key, in its order. They become no fields
  bool one = false;
};

// The rows of one document.
struct RowSet {
  Row row;
  std::vector<std::vector<Row>> embedded;  // for each Embedding, in any order
};

struct Shape {
  std::string collection;
  TableShape root;
  std::vector<Member> id;  // the key's columns as they go into `_id`: no two keys give equal values
  std::vector<Embedding> embedded;

  Key KeyOfRow(const Row& row) const;
  // A cell that does not fit its form becomes binary. Such an `_id` only names a problem row.
  document::Value IdOfKey(const Key& key) const;
  // kInvalidArgument: no row can have this `_id`.
  absl::StatusOr<Key> KeyOfId(document::ValueView id) const;
  // The path of the key's column with this number: "_id" or "_id.NAME".
  std::string IdPath(size_t number) const;

  // kInvalidArgument begins with the place of the problem: "orders.total: ...". Adds the zero dates that were left out.
  absl::StatusOr<std::string> Document(const RowSet& rows, int64_t* zero_dates) const;

  // Changes when the same rows could give other documents.
  int64_t Fingerprint() const;
};

// kInvalidArgument names the table or column, and what to change. A table can be mapped only once, so that the way back
// knows which document a row belongs to.
absl::StatusOr<std::vector<Shape>> BindMapping(const Mapping& mapping, const Tables& tables);

}  // namespace terrane::relational
