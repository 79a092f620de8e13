// The way back: makes rows equal to their documents.
#pragma once

#include <vector>

#include "tools/cutover/mysql/marker.h"
#include "tools/cutover/mysql/pass.h"
#include "tools/relational/row_changes.h"

namespace terrane::cutover {

// Not thread-safe. Documents that cannot go back become problems in the state.
class ToMysql final : public Copier {
 public:
  ToMysql(Sides sides, Marker* marker, State* state)
      : sides_(sides), marker_(*marker), state_(*state), reader_(sides, /*dropped=*/true) {}

  absl::Status Sync(size_t collection, const Ids& ids) override;

 private:
  struct Planned {
    const Pair* pair;
    relational::RowChanges changes;
  };

  absl::Status WriteBatch(const relational::Shape& shape, const std::vector<Pair>& pairs);
  // Sets `refusal` if MySQL refuses a value. Then the statements had no effect.
  absl::Status Attempt(const std::vector<std::string>& statements, absl::Status* refusal);
  absl::Status WriteTogether(const relational::Shape& shape, std::vector<Planned> planned);
  void Report(const relational::Shape& shape, const Pair& pair, const absl::Status& refusal);

  const Sides sides_;
  Marker& marker_;
  State& state_;
  PairReader reader_;
  int64_t longest_statement_ = 0;  // 0: the server was not asked yet
};

}  // namespace terrane::cutover
