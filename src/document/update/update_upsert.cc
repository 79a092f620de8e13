// The document that an upsert begins with.
#include <algorithm>
#include <unordered_map>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/filter/filter_node.h"
#include "document/update/update_plan.h"

namespace terrane::document {
namespace {

// A value that the filter sets by equality.
struct PinnedField {
  std::string_view path;
  std::string_view rest;  // of the path, inside the object that is being written
  ValueView value;
};

absl::Status AppendPinned(const std::vector<PinnedField>& fields, std::string* out) {
  // Fields that share the next part of their paths lie in one object, at the place of the first.
  std::vector<std::pair<std::string_view, std::vector<PinnedField>>> groups;
  std::unordered_map<std::string_view, size_t> places;
  for (PinnedField field : fields) {
    const std::string_view name = TakePathPart(&field.rest);
    const auto [place, is_new] = places.emplace(name, groups.size());
    if (is_new) groups.emplace_back(name, std::vector<PinnedField>());
    groups[place->second].second.push_back(field);
  }
  const size_t start = OpenDocument(out);
  for (const auto& [name, inner] : groups) {
    const auto whole = std::ranges::find_if(inner, [](const PinnedField& field) { return field.rest.empty(); });
    if (whole == inner.end()) {
      AppendElementHead(static_cast<uint8_t>(Type::kDocument), name, out);
      TERRANE_RETURN_IF_ERROR(AppendPinned(inner, out));
    } else if (inner.size() > 1) {
      const PinnedField& other = whole == inner.begin() ? inner[1] : inner[0];
      return WithKind(Annotate(PathConflict(other.path, whole->path), "upsert: the filter pins one field twice"),
                      ErrorKind::kFieldPinnedTwice);
    } else {
      AppendElementHead(static_cast<uint8_t>(whole->value.type()), name, out);
      out->append(whole->value.bytes());
    }
  }
  CloseDocument(start, out);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> SeedFromFilter(const Filter& filter, bool replaces, std::span<const std::string> kept) {
  using Op = FieldCondition::Op;
  std::vector<PinnedField> fields;
  for (const FieldCondition& condition : filter.conditions()) {
    const std::string_view path = condition.path;
    if (condition.op != Op::kEqual && (condition.op != Op::kIn || condition.values.size() != 1)) continue;
    if (ListsRegex(condition)) continue;
    if (replaces && path.starts_with("_id.")) {
      return InvalidArgument("upsert: the filter names '", path, "', but must name '_id' as a whole");
    }
    // If the filter names two values for a shard key field, the first one is used.
    const bool wanted = !replaces || path == "_id" ||
                        (std::ranges::find(kept, path) != kept.end() &&
                         std::ranges::find(fields, path, &PinnedField::path) == fields.end());
    if (!wanted) continue;
    TERRANE_RETURN_IF_ERROR(CheckUpdatePath("upsert", path, /*positional=*/false));
    fields.push_back({.path = path, .rest = path, .value = condition.values[0]});
  }
  std::string seed;
  TERRANE_RETURN_IF_ERROR(AppendPinned(fields, &seed));
  return seed;
}

}  // namespace terrane::document
