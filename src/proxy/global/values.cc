#include "proxy/global/values.h"

#include <algorithm>
#include <set>

#include "document/filter/filter_node.h"
#include "document/index/long_values.h"
#include "document/key_encoding.h"
#include "net/rpc/scram.h"

namespace terrane::proxy {
namespace {

using document::FilterNode;

std::string_view FirstNameOf(std::string_view path) {
  return path.substr(0, path.find('.'));
}

// A test that all matches pass, of whether the field is or contains one value. null and arrays match other values too.
const FilterNode* EqualityOn(const FilterNode& node, std::string_view path) {
  if (node.kind == FilterNode::Kind::kAnd || (node.kind == FilterNode::Kind::kOr && node.children.size() == 1)) {
    for (const auto& child : node.children) {
      if (const FilterNode* const found = EqualityOn(*child, path)) return found;
    }
  }
  if ((node.kind != FilterNode::Kind::kEqual && node.kind != FilterNode::Kind::kIn) || node.path != path ||
      node.values.size() != 1 || !node.children.empty())
    return nullptr;
  const document::Type type = node.values[0].view().type();
  return type == document::Type::kNull || type == document::Type::kUndefined || type == document::Type::kArray ? nullptr
                                                                                                               : &node;
}

// Whether the equalities of `asked` show that its matches pass the filter of a partial index.
bool LiesInPartialIndex(const FilterNode& asked, const FilterNode& needed) {
  const auto holds = [&asked](const auto& child) { return LiesInPartialIndex(asked, *child); };
  if (needed.kind == FilterNode::Kind::kAnd) return std::ranges::all_of(needed.children, holds);
  if (needed.kind == FilterNode::Kind::kOr) return std::ranges::any_of(needed.children, holds);
  const FilterNode* const known = EqualityOn(asked, needed.path);
  if (known == nullptr) return false;
  if (needed.kind == FilterNode::Kind::kExists) return needed.number != 0;
  const document::ValueView value = known->values[0].view();
  // Equal numbers can have different types.
  if (needed.kind == FilterNode::Kind::kType)
    return value.IsNumber() ? needed.any_number : std::ranges::count(needed.types, value.type()) > 0;
  return known->collation.is_simple() && needed.collation.is_simple() && document::MatchesValue(needed, value);
}

bool HasNumberInPath(std::string_view path) {
  return std::ranges::adjacent_find(path, [](char a, char b) { return a == '.' && b >= '0' && b <= '9'; }) !=
         path.end();
}

std::optional<std::string> ValuesInFilter(const document::IndexKey& key, const document::Filter& filter) {
  if (key.kind() != document::IndexKey::Kind::kPlain) return std::nullopt;
  std::string values;
  std::set<std::string_view> names;
  for (const document::IndexKey::Part& part : key.parts()) {
    const FilterNode* const equality = EqualityOn(filter.root(), part.path);
    // Two fields of one array may match in different elements, whose values no entry combines.
    if (equality == nullptr || !names.insert(FirstNameOf(part.path)).second || HasNumberInPath(part.path))
      return std::nullopt;
    const document::ValueView value = equality->values[0].view();  // folded
    if (document::CollationOf(filter) != key.collation() &&
        (!equality->collation.is_simple() || key.collation().Affects(value)))
      return std::nullopt;
    const size_t begin = values.size();
    document::AppendKey(value, &values);
    document::ShortenValue(begin, &values);
    for (size_t i = begin; part.descending && i < values.size(); ++i) values[i] = static_cast<char>(~values[i]);
  }
  const std::optional<document::Filter>& partial = key.filter();
  if (partial && !LiesInPartialIndex(filter.root(), partial->root())) return std::nullopt;
  return values;
}

bool FilterReads(const FilterNode& node, std::string_view name) {
  return FirstNameOf(node.path) == name ||
         std::ranges::any_of(node.children, [name](const auto& child) { return FilterReads(*child, name); });
}

bool IndexReads(const document::IndexKey& key, std::string_view name) {
  const std::optional<document::Filter>& partial = key.filter();
  return key.kind() == document::IndexKey::Kind::kText || (partial && FilterReads(partial->root(), name)) ||
         std::ranges::any_of(key.parts(), [name](const auto& part) { return FirstNameOf(part.path) == name; });
}

}  // namespace

std::string NameOfValue(std::string_view values) {
  constexpr size_t kBytesOfName = 15;
  return rpc::Sha256(values).substr(0, kBytesOfName);
}

absl::Status AddWantedEntries(const std::shared_ptr<const OpenGlobalIndex>& index, std::string_view document,
                              const routing::GlobalEntry& holder, std::vector<WantedEntry>* wanted) {
  TERRANE_ASSIGN_OR_RETURN(document::IndexKey::Entries entries, index->key.EntriesOf(document));
  for (std::string& values : entries.values) {
    WantedEntry& one = wanted->emplace_back(WantedEntry{index, std::move(values), holder});
    one.entry.name = NameOfValue(one.values);
  }
  return absl::OkStatus();
}

std::optional<NamedValue> ValueInFilter(const OpenCollection& collection, const FilterPlan& plan,
                                        const v1::SearchOptions& search) {
  if (collection.global_indexes.empty() || !plan.parsed || plan.shard_key || plan.ranges.empty() ||
      plan.parsed->root().ranking != nullptr || !search.hint_name().empty() || !search.hint_key().empty() ||
      search.has_keys())
    return std::nullopt;
  for (const std::shared_ptr<const OpenGlobalIndex>& index : collection.global_indexes) {
    const v1::Index& definition = index->definition;
    if (!definition.unique() || definition.hidden() || definition.global().stage() != v1::GlobalIndex::READY) continue;
    if (const std::optional<std::string> values = ValuesInFilter(index->key, *plan.parsed))
      return NamedValue{index, NameOfValue(*values)};
  }
  return std::nullopt;
}

bool MayHaveValueInFilter(const OpenCollection& collection, const FilterPlan& plan) {
  return std::ranges::any_of(collection.global_indexes, [&plan](const auto& index) {
    return plan.parsed && ValuesInFilter(index->key, *plan.parsed);
  });
}

bool MayTakeValues(const OpenCollection& collection, const v1::WriteStatement& statement) {
  if (collection.global_indexes.empty() || statement.kind() == v1::WriteStatement::DELETE) return false;
  if (statement.kind() != v1::WriteStatement::UPDATE || statement.upsert()) return true;
  for (const document::Field& change : document::Fields(statement.update())) {
    if (change.name == "$rename" || !change.name.starts_with('$') || change.value.type() != document::Type::kDocument)
      return true;
    for (const document::Field& field : document::Fields(change.value.AsDocument())) {
      const auto reads = [&field](const auto& index) { return IndexReads(index->key, FirstNameOf(field.name)); };
      if (std::ranges::any_of(collection.global_indexes, reads)) return true;
    }
  }
  return false;
}

}  // namespace terrane::proxy
