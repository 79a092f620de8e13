#include "document/pipeline/field_path.h"

#include <algorithm>
#include <utility>

#include "common/base/mistake.h"
#include "common/base/status.h"
#include "document/builder.h"
#include "document/bytes.h"
#include "document/expression/expression_node.h"
#include "document/limits.h"
#include "document/reference.h"

namespace terrane::query {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;

// Removes the first component and returns it.
std::string_view TakeComponent(std::string_view* path) {
  const std::string_view first = path->substr(0, path->find('.'));
  path->remove_prefix(std::min(first.size() + 1, path->size()));
  return first;
}

bool IsIndex(std::string_view component) {
  return component.find_first_not_of("0123456789") == component.npos;
}

void AddValuesAt(ValueView value, std::string_view path, std::vector<ValueView>* values) {
  if (path.empty()) return values->push_back(value);
  if (!value.IsContainer()) return;
  std::string_view rest = path;
  const std::string_view name = TakeComponent(&rest);
  if (value.type() == Type::kDocument || IsIndex(name)) {
    if (const auto inner = document::FindDirect(value.AsDocument(), name)) AddValuesAt(*inner, rest, values);
    return;
  }
  for (const Field& element : Fields(value.AsDocument())) {
    if (element.value.type() == Type::kDocument) AddValuesAt(element.value, path, values);
  }
}

}  // namespace

absl::Status CheckPath(std::string_view what, std::string_view path) {
  size_t components = 0;
  for (size_t start = 0; start <= path.size(); ++components) {
    const size_t dot = std::min(path.find('.', start), path.size());
    if (dot == start) return Mistaken(GapInPath(path), what, " '", path, "' has an empty component");
    if (path[start] == '$' && !document::IsFieldOfReference(path.substr(start, dot - start)))
      return Mistaken({Flaw::kDollar, "", "path"}, what, " '", path, "' has a component that begins with $");
    start = dot + 1;
  }
  if (path.find('\0') != path.npos) return InvalidArgument(what, " holds NUL");
  if (components >= document::kMaxNesting) return InvalidArgument(what, " has too many components");
  return absl::OkStatus();
}

bool PathsOverlap(std::string_view a, std::string_view b) {
  if (a.size() > b.size()) std::swap(a, b);
  return b.starts_with(a) && (a.size() == b.size() || b[a.size()] == '.');
}

bool HasNumericComponent(std::string_view path) {
  while (!path.empty()) {
    if (IsIndex(TakeComponent(&path))) return true;
  }
  return false;
}

std::string WithField(std::string_view bson, std::string_view path, const std::optional<ValueView>& value) {
  constexpr size_t kBytesOfHead = 2;
  std::string out;
  out.reserve(bson.size() + kBytesOfHead + path.size() + (value ? value->bytes().size() : 0));
  AppendWithField(bson, path, value, &out);
  return out;
}

void AppendWithField(std::string_view bson, std::string_view path, const std::optional<ValueView>& value,
                     std::string* out) {
  const std::string_view name = TakeComponent(&path);
  std::string_view before = bson.substr(4, bson.size() - 5);
  std::string_view after;
  ValueView old;
  for (const Field& field : Fields(bson)) {
    if (field.name != name) continue;
    old = field.value;
    after = before.substr(static_cast<size_t>(field.element.data() - before.data()) + field.element.size());
    before = before.substr(0, static_cast<size_t>(field.element.data() - before.data()));
    break;
  }
  const size_t start = document::OpenDocument(out);
  out->append(before);
  if (!path.empty()) {
    static const std::string empty = document::Builder().Finish();
    document::AppendElementHead(static_cast<uint8_t>(Type::kDocument), name, out);
    AppendWithField(old.type() == Type::kDocument ? old.AsDocument() : empty, path, value, out);
  } else if (value) {
    document::AppendElementHead(static_cast<uint8_t>(value->type()), name, out);
    out->append(value->bytes());
  }
  document::CloseDocument(start, &out->append(after));
}

bool MeetsArray(std::string_view bson, std::string_view path) {
  ValueView value(Type::kDocument, bson);
  while (!path.empty() && value.type() == Type::kDocument)
    value = document::FindDirect(value.AsDocument(), TakeComponent(&path)).value_or(ValueView());
  return value.type() == Type::kArray;
}

std::vector<ValueView> ValuesAt(std::string_view bson, std::string_view path) {
  std::vector<ValueView> values;
  AddValuesAt(ValueView(Type::kDocument, bson), path, &values);
  return values;
}

absl::Status CheckLevels(std::string_view bson) {
  if (document::expression::HasLevels(bson, document::kMaxNesting)) return absl::OkStatus();
  return InvalidArgument("a result is nested deeper than ", document::kMaxNesting, " levels");
}

}  // namespace terrane::query
