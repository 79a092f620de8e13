#include "metadata/health/verify_entries.h"

#include <thread>

#include "common/base/random.h"
#include "common/base/units.h"
#include "document/extended_json.h"
#include "metadata/catalog/global_index_loop.h"
#include "metadata/node.h"

namespace terrane::metadata {
namespace {

absl::StatusOr<EntryPasses::Progress> AwaitPass(Node& node, const v1::Collection& collection, const v1::Index& index,
                                                v1::EntryWork::Kind kind,
                                                const std::function<absl::Status(int64_t)>& goes_on) {
  constexpr std::chrono::milliseconds kBetweenLooksAtPass(50);
  constexpr std::chrono::seconds kLongestStandstill(60);
  for (const std::string purpose = NewUniqueBytes();; std::this_thread::sleep_for(kBetweenLooksAtPass)) {
    EntryPasses::Progress progress = AskForPass(node, collection, index, kind, purpose);
    if (progress.is_done) return progress;
    TERRANE_RETURN_IF_ERROR(node.CheckLeader());
    TERRANE_RETURN_IF_ERROR(goes_on(progress.seen));
    if (node.clock()->Now() - progress.advanced > kLongestStandstill)
      return Unavailable(progress.problem.empty() ? "no proxy works on it" : progress.problem);
  }
}

}  // namespace

absl::StatusOr<std::vector<std::string>> VerifyEntries(Node& node, const v1::Collection& collection,
                                                       const v1::Index& index, bool repairs,
                                                       const std::function<absl::Status(int64_t)>& goes_on) {
  TERRANE_ASSIGN_OR_RETURN(
      const EntryPasses::Progress checked,
      AwaitPass(node, collection, index, repairs ? v1::EntryWork::FILL : v1::EntryWork::CHECK, goes_on));
  const std::string name = StrCat("the global index ", index.name(), " of ", collection.name());
  std::vector<std::string> findings;
  if (checked.found > 0)
    findings.push_back(StrCat(name, repairs ? " lacked " : " lacks ", FormatCount(checked.found),
                              checked.found == 1 ? " entry" : " entries",
                              repairs ? ", and is repaired" : "; --repair adds what is missing"));
  for (const v1::EntryReport::Duplicate& duplicate : checked.duplicates) {
    findings.push_back(StrCat("in ", name, ", ", duplicate.text(), ". Their _ids are ",
                              document::ToRelaxedJson(document::Value::Array(duplicate.ids())),
                              ". Change one, and then use --repair"));
  }
  if (repairs) TERRANE_RETURN_IF_ERROR(AwaitPass(node, collection, index, v1::EntryWork::SWEEP, goes_on).status());
  return findings;
}

}  // namespace terrane::metadata
