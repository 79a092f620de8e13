#include "document/index/index_order.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "document/filter/filter_node.h"

namespace terrane::document {
namespace {

// How much a filter says about a field.
enum class Narrowing { kNone, kRange, kList, kOneValue };

class NarrowedFields {
 public:
  explicit NarrowedFields(const FilterNode& root) { Add(root); }

  bool empty() const { return fields_.empty(); }
  Narrowing Of(std::string_view path) const {
    Narrowing most = Narrowing::kNone;
    for (const auto& [narrowed, how] : fields_) most = narrowed == path ? std::max(most, how) : most;
    return most;
  }
  bool HasAllOf(const NarrowedFields& others) const {
    return std::ranges::all_of(others.fields_, [this](const auto& one) { return Of(one.first) != Narrowing::kNone; });
  }

 private:
  void Add(const FilterNode& node) {
    using enum FilterNode::Kind;
    const bool is_range =
        node.kind == kGreater || node.kind == kGreaterOrEqual || node.kind == kLess || node.kind == kLessOrEqual;
    if (node.kind == kAnd || (node.kind == kOr && node.children.size() == 1)) {
      for (const auto& child : node.children) Add(*child);
    } else if (node.kind == kEqual || node.kind == kIn) {
      const bool is_one = node.values.size() == 1 && node.children.empty();
      fields_.emplace_back(node.path, is_one ? Narrowing::kOneValue : Narrowing::kList);
    } else if (is_range || (node.kind == kRegex && !LiteralPrefix(node.values[0]).empty())) {
      fields_.emplace_back(node.path, Narrowing::kRange);
    }
  }

  std::vector<std::pair<std::string_view, Narrowing>> fields_;
};

// Of the first fields of a key.
struct Suitability {
  size_t narrowed = 0;
  size_t fixed = 0;  // by one value each
};

template <typename Paths, typename PathOf>
Suitability SuitabilityOf(const Paths& paths, const PathOf& path_of, const NarrowedFields& fields) {
  Suitability suits;
  for (const auto& one : paths) {
    const Narrowing how = fields.Of(std::invoke(path_of, one));
    if (how != Narrowing::kNone) ++suits.narrowed;
    if (how != Narrowing::kOneValue) break;
    ++suits.fixed;
  }
  return suits;
}

// The documents count as an index over shard key and `_id`.
Suitability SuitabilityOfDocuments(const ShardKeyPattern& shard_key, const NarrowedFields& fields) {
  std::vector<std::string_view> paths(std::from_range, shard_key.visible_paths());
  if (std::ranges::find(paths, "_id") == paths.end()) paths.emplace_back("_id");
  if (const auto hashed = shard_key.hashed_field();
      hashed && !shard_key.is_spread() && fields.Of(paths[*hashed]) == Narrowing::kRange)
    paths.resize(*hashed);
  return SuitabilityOf(paths, std::identity(), fields);
}

}  // namespace

SortOrder OrderOfBestIndex(const Filter& filter, const ShardKeyPattern& shard_key,
                           std::span<const std::shared_ptr<const IndexKey>> indexes) {
  if (indexes.empty() || filter.root().ranking != nullptr) return {};
  const NarrowedFields fields(filter.root());
  if (fields.empty() || fields.Of("_id") == Narrowing::kOneValue) return {};
  Suitability best = SuitabilityOfDocuments(shard_key, fields);
  ptrdiff_t best_length = 0;  // so the documents win a tie
  const IndexKey* chosen = nullptr;
  for (const std::shared_ptr<const IndexKey>& index : indexes) {
    if (index->kind() != IndexKey::Kind::kPlain || index->collation() != CollationOf(filter)) continue;
    const Suitability suits = SuitabilityOf(index->declared_parts(), &SortOrder::Part::path, fields);
    const ptrdiff_t length = std::ssize(index->declared_parts());
    if (std::tuple(suits.narrowed, suits.fixed, -length) <= std::tuple(best.narrowed, best.fixed, -best_length))
      continue;
    if (const std::optional<Filter>& partial = index->filter();
        partial && !fields.HasAllOf(NarrowedFields(partial->root())))
      continue;
    best = suits;
    best_length = length;
    chosen = index.get();
  }
  if (chosen == nullptr) return {};
  return SortOrder({std::from_range, chosen->declared_parts().subspan(best.fixed)});
}

SortOrder OrderOfIds() {
  return SortOrder({SortOrder::Part{.path = "_id"}});
}

}  // namespace terrane::document
