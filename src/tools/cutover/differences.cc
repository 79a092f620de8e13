#include "tools/cutover/differences.h"

#include <set>

#include "absl/strings/str_join.h"
#include "common/base/status.h"
#include "document/extended_json.h"
#include "document/key_encoding.h"

namespace terrane::cutover {
namespace {

constexpr size_t kMostSuspects = 50'000;
// A row that comes and goes can look the same twice.
constexpr int kSameLooks = 3, kMostLooks = 20;

}  // namespace

std::string DifferentFields(std::string_view a, std::string_view b) {
  std::set<std::string> names;
  for (const auto& [one, other] : {std::pair(a, b), std::pair(b, a)}) {
    for (const document::Field& field : document::Fields(one)) {
      const auto partner = document::FindDirect(other, field.name);
      if (!partner || partner->type() != field.value.type() || partner->bytes() != field.value.bytes())
        names.emplace(field.name);
    }
  }
  return names.empty() ? "the order of fields" : absl::StrJoin(names, ", ");
}

void Suspects::Add(document::ValueView id, size_t hash, Differences::List* list, std::string detail) {
  Suspect& suspect = suspects_[document::EncodeKey(id)];
  suspect = {document::Value(id), hash, hash == suspect.hash ? suspect.same_looks + 1 : 1, list, std::move(detail)};
}

void Suspects::Clear(document::ValueView id) {
  if (!suspects_.empty()) suspects_.erase(document::EncodeKey(id));
}

bool Suspects::Has(document::ValueView id) const {
  return suspects_.contains(document::EncodeKey(id));
}

bool Suspects::IsFull() const {
  return suspects_.size() >= kMostSuspects;
}

absl::Status Suspects::Judge(const std::function<absl::Status(const Ids&)>& look) {
  for (int looks = 0; looks < kMostLooks; ++looks) {
    Ids ids;
    for (auto entry = suspects_.begin(); entry != suspects_.end();) {
      const Suspect& suspect = entry->second;
      if (options_.await_round && suspect.same_looks < kSameLooks) {
        ids.push_back(entry++->second.id);
        continue;
      }
      if (++suspect.list->count <= static_cast<int64_t>(options_.named))
        suspect.list->names.push_back(
            StrCat(document::ToRelaxedJson(suspect.id), suspect.detail.empty() ? "" : ": ", suspect.detail));
      entry = suspects_.erase(entry);
    }
    if (ids.empty()) break;
    TERRANE_RETURN_IF_ERROR(options_.await_round());
    TERRANE_RETURN_IF_ERROR(look(ids));
  }
  result_.busy += std::ssize(suspects_);
  suspects_.clear();
  return absl::OkStatus();
}

}  // namespace terrane::cutover
