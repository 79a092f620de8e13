#include "document/update/update_paths.h"

#include <algorithm>
#include <set>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/bytes.h"
#include "document/limits.h"
#include "document/search/ranked_filter.h"
#include "document/update/update_plan.h"
#include "document/update/update_tree.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {

constexpr std::string_view kAllElements = "$[]";

bool IsFilterName(std::string_view name) {
  const auto is_lower = [](char c) { return c >= 'a' && c <= 'z'; };
  return !name.empty() && is_lower(name[0]) && std::ranges::all_of(name, [&](char c) {
    return is_lower(c) || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  });
}

// Sets `name` to the first part of all paths in the filter.
absl::Status FindFilterName(std::string_view bson, std::string* name) {
  for (const Field& field : Fields(bson)) {
    if (field.name == "$and" || field.name == "$or" || field.name == "$nor") {
      for (const Field& element : Fields(field.value.AsDocument())) {
        TERRANE_RETURN_IF_ERROR(FindFilterName(element.value.AsDocument(), name));
      }
      continue;
    }
    if (field.name.starts_with('$'))
      return WithKind(InvalidArgument("array filter: ", field.name, " is not supported"),
                      field.name == "$expr" ? ErrorKind::kMisplacedExpression : ErrorKind::kNone);
    const std::string_view head = field.name.substr(0, field.name.find('.'));
    if (!IsFilterName(head)) {
      return InvalidArgument("array filter: the name '", head,
                             "' must be a lower-case letter that only letters and digits follow");
    }
    if (!name->empty() && head != *name) {
      return Invalid(ErrorKind::kBadSyntax, "an array filter has one name: '", *name, "' and '", head,
                     "' need two filters");
    }
    *name = std::string(head);
  }
  return absl::OkStatus();
}

// Finds the filter of a part like $[name].
absl::StatusOr<const ArrayFilter*> FilterOf(std::string_view part, const UpdateAction& action,
                                            const ArrayFilters& filters) {
  const std::string_view name = part.substr(2, part.size() - 3);
  const auto filter = filters.find(name);
  if (filter != filters.end()) return &filter->second;
  return InvalidArgument(action.op, ": path '", action.path, "' needs an array filter with the name '", name, "'");
}

absl::Status AddPath(const UpdateAction& action, bool is_source, const ArrayFilters& filters,
                     std::set<const ArrayFilter*>* used, PathNode* root) {
  const std::string_view path = is_source ? action.source : action.path;
  PathNode* node = root;
  for (std::string_view rest = path; !rest.empty();) {
    const size_t taken = path.size() - rest.size();
    const std::string_view part = TakePathPart(&rest);
    const bool selects = part.starts_with("$[");
    if (node->action != nullptr || (!node->children.empty() && node->selects_elements != selects)) {
      return PathConflict(path, path.substr(0, taken - 1));
    }
    node->selects_elements = selects;
    node->leads_to_source |= is_source;
    std::unique_ptr<PathNode>& child = node->children[part];
    WorkMeter::Check();
    if (!child) child = std::make_unique<PathNode>();
    if (selects && part != kAllElements) {
      TERRANE_ASSIGN_OR_RETURN(child->filter, FilterOf(part, action, filters));
      used->insert(child->filter);
    }
    node = child.get();
  }
  if (node->action != nullptr) return PathConflict(path, path);
  if (!node->children.empty()) return PathConflict(PathBelow(*node), path);
  node->action = &action;
  node->is_source = node->leads_to_source = is_source;
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ArrayFilter> ArrayFilter::Parse(std::string_view bson, Collation collation) {
  ArrayFilter result;
  absl::StatusOr<Filter> filter = Filter::Parse(bson);
  if (filter.ok() && !collation.is_simple()) filter = Filter::Parse(collation.InFilter(bson));
  if (!filter.ok()) return Annotate(filter.status(), "array filter");
  if (RankingOf(*filter) != nullptr) return InvalidArgument("an array filter cannot have $text or $near");
  TERRANE_RETURN_IF_ERROR(FindFilterName(bson, &result.name_));
  if (result.name_.empty())
    return Invalid(ErrorKind::kBadSyntax, "an array filter needs a condition, such as {x: 5} for $[x]");
  result.filter_ = *std::move(filter);
  return result;
}

bool ArrayFilter::Matches(ValueView element) const {
  std::string doc;
  doc.reserve(element.bytes().size() + name_.size() + 8);
  const size_t start = OpenDocument(&doc);
  AppendElementHead(static_cast<uint8_t>(element.type()), name_, &doc);
  doc.append(element.bytes());
  CloseDocument(start, &doc);
  return filter_.Matches(doc);
}

bool PathPartLess::operator()(std::string_view a, std::string_view b) const {
  const std::optional<size_t> i = ParseIndex(a), j = ParseIndex(b);
  if (i && j) return *i < *j;
  if (i || j) return i.has_value();
  return a < b;
}

absl::Status CheckUpdatePath(std::string_view op, std::string_view path, bool positional) {
  int depth = 0;
  bool selects = false;
  for (size_t start = 0; start <= path.size();) {
    const size_t dot = std::min(path.find('.', start), path.size());
    const std::string_view part = path.substr(start, dot - start);
    if (part.empty()) return Invalid(ErrorKind::kEmptyName, op, ": path '", path, "' has an empty component");
    if (++depth > kMaxNesting) return InvalidArgument(op, ": path is deeper than ", kMaxNesting, " levels");
    start = dot + 1;
    // At the top level of a document, such a name would look like an operator.
    if (part[0] != '$' || (depth > 1 && part != "$" && !part.starts_with("$["))) continue;
    const bool elements = part.starts_with("$[") && part.ends_with(']');
    if (!positional || (part != "$" && !elements)) {
      return InvalidArgument(op, ": '", part, "' in path '", path, "' is not supported");
    }
    if (depth == 1) return InvalidArgument(op, ": path '", path, "' has no field before '", part, "'");
    // The filter tells one element of one array.
    if (part == "$" && selects) {
      return InvalidArgument(op, ": '$' in path '", path, "' must be the first part that stands for elements");
    }
    selects = true;
  }
  return absl::OkStatus();
}

absl::Status BuildPaths(const std::vector<UpdateAction>& actions, const ArrayFilters& filters, PathNode* root) {
  std::set<const ArrayFilter*> used;
  for (const UpdateAction& action : actions) {
    TERRANE_RETURN_IF_ERROR(AddPath(action, /*is_source=*/false, filters, &used, root));
    if (action.source.empty()) continue;
    // Unlike a conflict between two actions, a $rename into itself has no kind.
    const auto [outer, inner] = std::minmax(action.source, action.path);
    if ((inner + ".").starts_with(outer + ".")) return InvalidArgument(MessageOf(PathConflict(inner, outer)));
    TERRANE_RETURN_IF_ERROR(AddPath(action, /*is_source=*/true, filters, &used, root));
  }
  for (const auto& [name, filter] : filters) {
    if (!used.contains(&filter))
      return Invalid(ErrorKind::kBadSyntax, "array filter '", name, "': no path of the update has $[", name, "]");
  }
  return absl::OkStatus();
}

std::string_view PathBelow(const PathNode& node) {
  const PathNode* leaf = &node;
  while (leaf->action == nullptr) leaf = leaf->children.begin()->second.get();
  return leaf->is_source ? leaf->action->source : leaf->action->path;
}

absl::Status PathConflict(std::string_view inner, std::string_view outer) {
  return Invalid(ErrorKind::kOverlappingPaths, "updating the path '", inner, "' would create a conflict at '", outer,
                 "'");
}

}  // namespace terrane::document
