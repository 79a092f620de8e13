#include "shard/write/patches.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "common/base/byte_patch.h"
#include "shard/state/indexes.h"

namespace terrane::shard {
namespace v1 = terrane::v1;

void UsePatches(const storage::ReadView& view, CopyId copy, google::protobuf::RepeatedPtrField<v1::Change>* changes) {
  // Below this size, a patch costs more time than it saves bytes.
  constexpr size_t kLeastPatchedBytes = 1024;
  constexpr size_t kDocumentPerPatch = 4;
  const auto is_worth = [](const v1::Change& change) {
    return change.document().size() >= kLeastPatchedBytes && !change.added();
  };
  if (std::ranges::none_of(*changes, is_worth)) return;
  std::map<DocumentPlace, std::string_view> changed;  // by this entry
  std::vector<v1::Change*> patched;
  for (v1::Change& change : *changes) {
    if (change.document().empty() && !change.deleted()) continue;
    const auto [last, is_first] = changed.try_emplace({change.shard_key(), change.id()});
    std::string_view old = std::exchange(last->second, change.document());
    if (!is_worth(change)) continue;
    // After an error, the whole document is logged.
    std::optional<std::string> stored;
    if (is_first) stored = view.GetDocument(copy, change.shard_key(), change.id()).value_or(stored);
    if (stored) old = *stored;
    auto patch = MakePatch(old, change.document(), change.document().size() / kDocumentPerPatch);
    if (!patch) continue;
    change.set_patch(*std::move(patch));
    patched.push_back(&change);
  }
  for (v1::Change* change : patched) std::string().swap(*change->mutable_document());
}

}  // namespace terrane::shard
