#include "document/expression/container_tables.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "document/element_scan.h"
#include "document/expression/expression_constants.h"
#include "document/work_meter.h"

namespace terrane::document::expression {
namespace {

// So many elements are passed sooner than a table is found.
constexpr int64_t kFewElements = 8;

// Passes up to `most` elements from `*start` on, and returns how many there were.
int64_t PassElements(std::string_view container, int64_t most, size_t* start) {
  std::string_view rest = container.substr(*start, container.size() - *start - 1);
  int64_t passed = 0;
  for (; passed < most; ++passed) {
    const size_t name_end = EndOfName(rest);
    if (name_end >= rest.size()) break;
    const std::string_view after(rest.data() + name_end + 1, rest.size() - name_end - 1);
    const size_t size = SizeOfValue(static_cast<Type>(static_cast<uint8_t>(rest[0])), after);
    if (size > after.size()) break;
    rest.remove_prefix(name_end + 1 + size);
  }
  *start = static_cast<size_t>(rest.data() - container.data());
  return passed;
}

// Empty: it has no levels.
std::string_view InsideOf(ValueView value) {
  return value.IsContainer() ? value.bytes() : value.type() == Type::kCodeWithScope ? value.CodeScope() : "";
}

// Makes no tables for the parts of a value, which may be many.
int LevelsOfPart(ValueView value, Evaluation* evaluation) {
  const std::string_view container = InsideOf(value);
  if (container.empty()) return 0;
  const std::shared_ptr<ContainerTables> tables = TablesOfLoop(container, evaluation);
  if (const Depth* known = tables == nullptr ? nullptr : tables->Get<Depth>(container, evaluation))
    return known->levels;
  Depth depth;
  depth.CatchUp(container, evaluation);
  return depth.levels;
}

}  // namespace

bool IsNameOfIndex(std::string_view name, size_t index) {
  size_t end = name.size();
  do {
    if (end == 0 || name[--end] != static_cast<char>('0' + index % 10)) return false;
    index /= 10;
  } while (index > 0);
  return end == 0;
}

void ElementStarts::CatchUp(std::string_view array, Evaluation* evaluation) {
  for (auto element = ElementsFrom(array, starts.back()); element != std::default_sentinel; ++element) {
    evaluation->CountWork(1);
    is_numbered = is_numbered && IsNameOfIndex(element->name, starts.size() - 1);
    starts.push_back(starts.back() + static_cast<uint32_t>(element->element.size()));
  }
}

void ValueSet::CatchUp(std::string_view array, Evaluation* evaluation) {
  for (auto element = ElementsFrom(array, next_.start); element != std::default_sentinel; ++element) {
    WorkMeter::Check();
    places_.try_emplace(evaluation->KeyOf(element->value), next_);
    next_ = {.index = next_.index + 1, .start = next_.start + static_cast<uint32_t>(element->element.size())};
  }
}

void Depth::CatchUp(std::string_view container, Evaluation* evaluation) {
  for (auto element = ElementsFrom(container, next); element != std::default_sentinel; ++element) {
    evaluation->CountWork(1);
    levels = std::max(levels, 1 + LevelsOfPart(element->value, evaluation));
    next += element->element.size();
  }
}

ContainerTables* TablesOf(std::string_view container, Fit fit, Evaluation* evaluation) {
  if (const Constants* constants = evaluation->constants()) {
    if (ContainerTables* shared = constants->TablesOf(container)) return shared;
  }
  if (container.size() < ExpressionMemory::kLongBytes || !evaluation->is_in_loop()) return nullptr;
  std::shared_ptr<ContainerTables>& tables = evaluation->memory().tables()[container.data()];
  // With another size, they have gone on to a longer array.
  if (tables == nullptr || (fit == Fit::kExact && tables->bytes() != container.size()))
    tables = std::make_shared<ContainerTables>(container.size());
  return tables.get();
}

std::shared_ptr<ContainerTables> TablesOfLoop(std::string_view container, Evaluation* evaluation) {
  if (container.size() < ExpressionMemory::kLongBytes) return nullptr;
  const ExpressionMemory::Tables& all = evaluation->memory().tables();
  const auto found = all.find(container.data());
  return found != all.end() && found->second->bytes() == container.size() ? found->second : nullptr;
}

void PassTables(std::shared_ptr<ContainerTables> tables, std::string_view heir, Evaluation* evaluation) {
  if (tables == nullptr) return;
  tables->Extend(heir.size());
  evaluation->memory().tables().insert_or_assign(heir.data(), std::move(tables));
}

std::optional<ValueView> FindMember(std::string_view object, std::string_view name, Evaluation* evaluation) {
  if (object.data() == evaluation->document().data()) return evaluation->FieldOfDocument(name);
  if (object.size() < Constants::kLeastBytes) return FindDirect(object, name);
  auto field = ElementsFrom(object, kFirstElement);
  for (int64_t passed = 0; field != std::default_sentinel; ++field) {
    if (field->name == name) return field->value;
    evaluation->CountWork(1);
    if (++passed != kFewElements) continue;
    if (const auto* table = TableOf<FieldStarts>(object, evaluation)) return table->finder.FindKnown(object, name);
  }
  return std::nullopt;
}

int LevelsOf(ValueView value, Evaluation* evaluation) {
  const Depth* known = value.IsContainer() ? TableOf<Depth>(value.bytes(), evaluation) : nullptr;
  return known != nullptr ? known->levels : LevelsOfPart(value, evaluation);
}

int64_t CountOf(std::string_view array, Evaluation* evaluation) {
  if (const auto* table = TableOf<ElementStarts>(array, evaluation, Fit::kOrLonger))
    return std::ranges::lower_bound(table->starts, array.size() - 1) - table->starts.begin();
  size_t start = kFirstElement;
  const int64_t count = PassElements(array, std::ssize(array), &start);
  evaluation->CountWork(count);
  return count;
}

std::optional<int64_t> CountIfNumbered(std::string_view array, Evaluation* evaluation) {
  if (const auto* table = TableOf<ElementStarts>(array, evaluation, Fit::kOrLonger))
    return table->is_numbered ? std::optional(CountOf(array, evaluation)) : std::nullopt;
  int64_t count = 0;
  for (const Field& element : Fields(array)) {
    if (!IsNameOfIndex(element.name, static_cast<size_t>(count++))) return std::nullopt;
  }
  evaluation->CountWork(count);
  return count;
}

Fields::Iterator ElementsFromIndex(std::string_view array, int64_t index, Evaluation* evaluation) {
  if (const auto* table = index > kFewElements ? TableOf<ElementStarts>(array, evaluation, Fit::kOrLonger) : nullptr) {
    const size_t start = table->starts[std::min(static_cast<size_t>(index), table->starts.size() - 1)];
    return ElementsFrom(array, std::min(start, array.size() - 1));
  }
  size_t start = kFirstElement;
  evaluation->CountWork(PassElements(array, index, &start));
  return ElementsFrom(array, start);
}

std::optional<int64_t> IndexOfValue(std::string_view array, ValueView value, int64_t begin, int64_t end,
                                    Evaluation* evaluation) {
  if (const auto* set = TableOf<ValueSet>(array, evaluation, Fit::kOrLonger)) {
    const auto first = set->places().find(evaluation->KeyOf(value));
    if (first == set->places().end() || first->second.start >= array.size() - 1 || first->second.index >= end)
      return std::nullopt;
    if (first->second.index >= begin) return first->second.index;
  }
  int64_t index = begin;
  for (auto element = ElementsFromIndex(array, begin, evaluation); element != std::default_sentinel && index < end;
       ++element, ++index) {
    if (evaluation->Compare(value, element->value) == 0) return index;
  }
  return std::nullopt;
}

}  // namespace terrane::document::expression
