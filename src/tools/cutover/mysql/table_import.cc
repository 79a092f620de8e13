#include "tools/cutover/mysql/table_import.h"

#include <algorithm>
#include <thread>

#include "common/base/polling.h"
#include "document/extended_json.h"
#include "tools/cutover/mysql/collections.h"
#include "tools/cutover/mysql/to_terrane.h"

namespace terrane::cutover {

absl::StatusOr<ImportedTable> ImportTable(Sides sides, size_t collection, bool replaces,
                                          const std::function<absl::Status(int64_t rows)>& progress) {
  const std::string& name = sides.model.shapes[collection].collection;
  TERRANE_RETURN_IF_ERROR(EnsureCollection(sides.terrane, name));
  State state;
  Progress& pass = state.collections[name];
  ToTerrane copier(sides, &state, {.replaces = replaces, .deletes = false});
  while (pass.step == Progress::Step::kRows) {
    TERRANE_RETURN_IF_ERROR(StepOfPass(sides, collection, copier, &pass).status());
    TERRANE_RETURN_IF_ERROR(progress(pass.rows));
  }
  ImportedTable result{copier.written(), copier.zero_dates()};
  for (const auto& [key, problem] : pass.problems)
    result.refused.push_back(StrCat(document::ToRelaxedJson(problem.id), ": ", problem.reason));
  const auto note = [&](const std::string& text) {
    if (std::find(result.notes.begin(), result.notes.end(), text) == result.notes.end()) result.notes.push_back(text);
  };
  // Builds that begin together share a pass over the documents. Each is awaited alone, because it may fail alone.
  const std::vector<relational::WantedIndex> indexes = sides.model.TableIndexes(collection);
  const auto began = std::chrono::steady_clock::now();
  absl::StatusOr<bool> ready = EnsureIndexes(sides.terrane, name, indexes, note);
  if (!absl::IsAlreadyExists(ready.status())) TERRANE_RETURN_IF_ERROR(ready.status());
  for (const relational::WantedIndex& index : indexes) {
    while ((ready = EnsureIndexes(sides.terrane, name, {index}, note)).ok() && !*ready) {
      TERRANE_RETURN_IF_ERROR(progress(pass.rows));
      TERRANE_RETURN_IF_ERROR(sides.mysql.CheckAlive());
      std::this_thread::sleep_for(PauseBetweenLooks(std::chrono::steady_clock::now() - began));
    }
    if (!absl::IsAlreadyExists(ready.status())) TERRANE_RETURN_IF_ERROR(ready.status());
    if (!ready.ok()) note(std::string(MessageOf(ready.status())));
  }
  for (const std::string& rule : sides.model.LostRules(collection)) note(rule);
  return result;
}

}  // namespace terrane::cutover
