#include "shard/read/sample.h"

#include <cmath>

#include "common/random.h"
#include "common/status.h"
#include "document/builder.h"
#include "shard/read/copy_schema.h"

namespace terrane::shard {

absl::StatusOr<std::optional<std::vector<std::string>>> SampleOf(const storage::ReadView& view, CopyId copy,
                                                                 const KeyRange& range, int64_t size, uint64_t seed) {
  TERRANE_ASSIGN_OR_RETURN(const ChunksSize chunks, SizeOfChunks(view, copy, {range}));
  if (!chunks.exact) return std::nullopt;
  Random random(seed);
  const storage::SampleWish wish{
      .size = size, .seed = random.Next(), .documents = chunks.size.documents, .bytes = chunks.size.bytes};
  TERRANE_ASSIGN_OR_RETURN(std::vector<std::string> sample, view.Sample(copy, range, wish));
  if (sample.empty()) return std::nullopt;
  // The least of n uniform numbers leaves the share U^(1/n) of their interval to the others.
  double log_of_rest = 0;
  int64_t numbers = wish.documents;
  for (std::string& one : sample) {
    log_of_rest += std::log1p(-random.Fraction()) / static_cast<double>(numbers--);
    one = document::Builder().Append("r", -std::expm1(log_of_rest)).AppendDocument("d", one).Finish();
  }
  return std::optional(std::move(sample));
}

}  // namespace terrane::shard
