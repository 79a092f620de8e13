#include "access/filter_shape.h"

#include "absl/strings/escaping.h"
#include "common/strings.h"
#include "document/extended_json.h"
#include "document/utf8.h"
#include "document/validate.h"
#include "document/value.h"

namespace terrane::access {
namespace {

constexpr size_t kLongestShape = 300;
constexpr size_t kLargestFilter = size_t{64} << 10;

bool IsNested(document::ValueView value) {
  return value.type() == document::Type::kDocument || value.type() == document::Type::kArray;
}

void AppendShape(std::string_view bson, bool array, std::string* out) {
  *out += array ? "[" : "{";
  bool first = true;
  for (const document::Field& field : document::Fields(bson)) {
    *out += first ? "" : ", ";
    if (out->size() > kLongestShape || (array && !first && !IsNested(field.value))) {
      *out += "...";
      break;
    }
    first = false;
    if (!array) StrAppend(out, document::ToRelaxedJson(document::Value::String(Excerpt(field.name)).view()), ": ");
    if (IsNested(field.value)) {
      AppendShape(field.value.AsDocument(), field.value.type() == document::Type::kArray, out);
    } else {
      *out += "?";
    }
  }
  *out += array ? "]" : "}";
}

}  // namespace

std::string ShapeOf(std::string_view filter, bool json) {
  if (filter.empty()) return "";
  if (filter.size() > kLargestFilter) return StrCat("(", filter.size(), " bytes)");
  std::string bson(filter);
  if (json) {
    const absl::StatusOr<document::Value> value = document::ValueFromJson(filter, document::JsonMode::kQuery);
    bson = value.ok() && IsNested(value->view()) ? value->view().AsDocument() : "";
  }
  if (!document::ValidateStructure(bson).ok()) return "(not readable)";
  const document::Fields::Iterator first = document::Fields(bson).begin();
  std::string shape;
  AppendShape(bson, /*array=*/first != std::default_sentinel && (*first).name == "0" && IsNested((*first).value),
              &shape);
  return shape;
}

std::string Excerpt(std::string_view text, size_t longest) {
  const std::string_view begin = document::Utf8Prefix(text, longest);
  return StrCat(document::IsUtf8(begin) ? std::string(begin) : absl::CHexEscape(ToAbsl(begin)),
                begin.size() < text.size() ? "..." : "");
}

}  // namespace terrane::access
