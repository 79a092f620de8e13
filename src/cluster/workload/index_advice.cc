#include "cluster/workload/index_advice.h"

#include <algorithm>
#include <set>
#include <string>

#include "document/builder.h"
#include "document/collation.h"
#include "document/extended_json.h"

namespace terrane::workload {
namespace {

// Below either, an index would cost writes more than it saves.
constexpr int64_t kLeastReadByCall = 500;
constexpr int64_t kLeastReadForMatch = 10;

// First the fields with single values, then those of the sort, then the ranges. So the matches lie together and in order.
class WantedKey {
 public:
  WantedKey(const v1::QueryShape& shape, const std::vector<const v1::QueryShape::Conditions*>& all) {
    for (const auto* conditions : all) {
      for (const std::string& path : conditions->equal()) Add(path);
      for (const std::string& path : conditions->among()) Add(path);
    }
    interchangeable_ = parts_.size();
    // Another index cannot tell a missing field from null.
    if (parts_.empty() && std::ranges::all_of(all, [](const auto* one) { return one->range().empty(); })) {
      for (const auto* conditions : all) {
        if (conditions->present().empty()) continue;
        Add(conditions->present(0));
        sparse_ = true;
        return;
      }
    }
    for (const v1::QueryShape::SortField& field : shape.order()) Add(field.path(), field.descending());
    sorted_ = parts_.size();
    for (const auto* conditions : all) {
      for (const std::string& path : conditions->range()) Add(path);
    }
  }

  // A collection has the order of `_id` without an index.
  bool IsNeedless() const { return parts_.empty() || (parts_.size() == 1 && parts_[0].path == "_id"); }

  bool sparse() const { return sparse_; }

  // False: it has only one field.
  bool KeepFirstField() {
    if (parts_.size() < 2) return false;
    parts_.resize(1);
    interchangeable_ = std::min<size_t>(interchangeable_, 1);
    sorted_ = std::min<size_t>(sorted_, 1);
    return true;
  }

  bool IsServedBy(std::string_view key) const {
    std::vector<Part> given;
    for (const document::Field& field : document::Fields(key)) {
      if (!field.value.IsNumber() || given.size() == parts_.size()) break;
      given.push_back({std::string(field.name), field.value.ToInt64().value_or(1) < 0});
    }
    if (given.size() < parts_.size()) return false;
    std::set<bool> reversed;
    for (size_t i = interchangeable_; i < sorted_; ++i) {
      if (given[i].path != parts_[i].path) return false;
      reversed.insert(given[i].descending != parts_[i].descending);
    }
    const auto has_same_paths = [&](size_t begin, size_t end) {
      const auto from = static_cast<ptrdiff_t>(begin), to = static_cast<ptrdiff_t>(end);
      return std::is_permutation(given.begin() + from, given.begin() + to, parts_.begin() + from,
                                 [](const Part& a, const Part& b) { return a.path == b.path; });
    };
    return reversed.size() < 2 && has_same_paths(0, interchangeable_) && has_same_paths(sorted_, parts_.size());
  }

  std::string Json() const {
    document::Builder key;
    for (const Part& part : parts_) key.Append(part.path, part.descending ? -1 : 1);
    return document::ToRelaxedJson(key.Finish());
  }

 private:
  struct Part {
    std::string path;
    bool descending = false;
  };
  void Add(const std::string& path, bool descending = false) {
    const bool is_valid = !path.empty() && path.find('\0') == std::string::npos;
    if (is_valid && std::ranges::count(parts_, path, &Part::path) == 0) parts_.push_back({path, descending});
  }

  std::vector<Part> parts_;
  size_t interchangeable_ = 0;
  size_t sorted_ = 0;  // the parts up to here have the order
  bool sparse_ = false;
};

bool HasCollationOf(const v1::QueryShape& shape, const v1::Collection& collection, const v1::Index& index) {
  const std::string asked = shape.collation().empty() ? collection.options().collation()
                                                      : document::DocumentFromJson(shape.collation()).value_or("");
  return document::Collation::FromBson(asked).value_or(document::Collation()) ==
         document::Collation::FromBson(index.collation()).value_or(document::Collation());
}

void Propose(const v1::QueryShape& shape, WantedKey key, const v1::Collection* collection,
             std::vector<v1::IndexProposal>* proposals) {
  if (collection == nullptr || collection->options().has_view_on() || key.IsNeedless()) return;
  v1::IndexProposal proposal;
  bool has_failed = false;
  for (const v1::Index& index : collection->indexes()) {
    if (!index.filter().empty() || !key.IsServedBy(index.key()) || !HasCollationOf(shape, *collection, index)) continue;
    if (index.state() == v1::Index::FAILED) {
      has_failed = true;
    } else if (index.hidden()) {
      proposal.set_hidden_index(index.name());
    } else {
      return;
    }
  }
  // A shape does not tell that two fields hold arrays, which one index cannot have.
  if (has_failed && proposal.hidden_index().empty() && key.KeepFirstField())
    return Propose(shape, std::move(key), collection, proposals);
  proposal.set_sparse(key.sparse());
  proposal.set_collection(collection->name());
  proposal.set_key(key.Json());
  proposal.set_collation(shape.collation());
  const auto is_same = [&](const v1::IndexProposal& other) {
    return other.collection() == proposal.collection() && other.key() == proposal.key();
  };
  if (std::ranges::none_of(*proposals, is_same)) proposals->push_back(std::move(proposal));
}

}  // namespace

std::vector<v1::IndexProposal> ProposeIndexes(const v1::QueryStatistics& query,
                                              const std::function<const v1::Collection*(std::string_view)>& find) {
  const v1::QueryShape& shape = query.shape();
  const v1::QueryFigures& figures = query.figures();
  const int64_t read = figures.keys() + figures.documents();
  std::vector<v1::IndexProposal> proposals;
  if (read < kLeastReadByCall * std::max<int64_t>(figures.calls(), 1)) return proposals;
  // A join may read a whole collection once, to look its documents up in memory. Then all of them count as matches.
  for (const v1::QueryShape::Join& join : shape.joins()) {
    v1::QueryShape::Conditions conditions;
    conditions.add_equal(join.field());
    if (figures.scans()) Propose(shape, WantedKey({}, {&conditions}), find(join.collection()), &proposals);
  }
  if (read < kLeastReadForMatch * figures.matches() || (!proposals.empty() && !figures.indexes().empty()))
    return proposals;
  const v1::Collection* const own = find(shape.collection());
  for (const v1::QueryShape::Conditions& alternative : shape.alternatives())
    Propose(shape, WantedKey(shape, {&alternative, &shape.conditions()}), own, &proposals);
  if (shape.alternatives().empty()) Propose(shape, WantedKey(shape, {&shape.conditions()}), own, &proposals);
  return proposals;
}

}  // namespace terrane::workload
