// All that a cutover knows about its tables: the shapes of the documents, and the foreign keys through which the server
// changes rows without logging them. Pure.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/relational/shape.h"

namespace terrane::relational {

// Rows of a collection can change when a row of `parent` is deleted or gets other values in `parent_columns`.
struct Cascade {
  TableName parent;
  std::vector<size_t> parent_columns;
  bool on_delete = false, on_update = false;
  size_t collection = 0;
  std::optional<size_t> embedding;  // the child table, unless it is the collection's own
  // Why the children cannot be looked up, so that the whole collection must be compared. If empty, the next two are set.
  std::string obstacle;
  std::vector<Member> members;     // the child's columns
  std::vector<std::string> paths;  // and where its documents have them
  // Set if cascades can also change the parent: its collection, whose keys are the values of `parent_columns`.
  std::optional<size_t> via;
};

struct WantedIndex {
  std::vector<std::string> paths;
  bool unique = false;
  std::vector<std::string> existing;  // the index has only documents with these fields, as SQL ignores NULL
  bool ignores_case = false;
};

struct Model {
  Tables tables;  // the mapped ones, and all from which cascades reach them
  std::vector<Shape> shapes;
  std::vector<Cascade> cascades;

  static absl::StatusOr<Model> Make(const Mapping& mapping, Tables tables);

  std::vector<const TableShape*> MappedTables() const;
  // The collection, and those that cascades can reach from it.
  std::set<size_t> WithFollowers(size_t collection) const;
  // The collections that may differ after unknown rows of the table have changed.
  std::set<size_t> AffectedBy(const TableName& table) const;
  // The indexes by which the children of cascades are found. They are needed from the start.
  std::vector<WantedIndex> CascadeIndexes(size_t collection) const;
  // The indexes of the tables, as far as Terrane can have them.
  std::vector<WantedIndex> TableIndexes(size_t collection) const;
  // A sentence for each unique key and generated column that only MySQL looks after.
  std::vector<std::string> LostRules(size_t collection) const;
  // Changes when the log must be read in another way.
  std::string Description() const;
};

}  // namespace terrane::relational
