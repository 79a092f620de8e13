#include "cluster/workload/filter_shape.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "document/extended_json.h"
#include "document/filter/expression_errors.h"
#include "document/filter/filter_node.h"
#include "document/utf8.h"
#include "document/validate.h"
#include "document/value.h"

namespace terrane::workload {
namespace {

using document::Field;
using document::Fields;
using document::Type;
using document::ValueView;

constexpr size_t kLongestShape = 800;
constexpr size_t kLongestPlainName = 100;
constexpr size_t kLargestJson = size_t{64} << 10;

class ShapeWriter {
 public:
  explicit ShapeWriter(std::string* out) : out_(*out), end_(out->size() + kLongestShape) {}

  // `owner`: the name of the field that has this value.
  void Write(ValueView value, std::string_view owner) {
    if (value.type() == Type::kDocument) return WriteFields(value.AsDocument(), owner);
    if (value.type() == Type::kArray) return WriteElements(value.AsDocument());
    out_ += value.type() != Type::kRegex ? "?" : HasFixedBeginning(value) ? "/^?/" : "/?/";
  }

 private:
  void WriteFields(std::string_view bson, std::string_view owner) {
    const bool is_stage = std::exchange(at_stage_, false);
    const bool is_operand = std::exchange(at_operand_, false);
    const bool joins = is_operand && (owner == "$lookup" || owner == "$graphLookup");
    const bool sorts = is_operand && owner == "$sort";
    out_ += '{';
    const size_t begin = out_.size();
    for (const Field& field : Fields(bson)) {
      if (field.name == document::kExprErrorsOperator) continue;
      if (out_.size() > begin) out_ += ", ";
      if (out_.size() > end_) {
        out_ += "...";
        break;
      }
      AppendQuoted(field.name, &out_);
      out_ += ": ";
      const bool is_name = field.name == "from" || field.name.ends_with("Field");
      if (joins && is_name && field.value.type() == Type::kString) {
        AppendQuoted(field.value.AsString(), &out_);
      } else if (sorts && field.value.IsNumber()) {
        out_ += field.value.ToInt64().value_or(1) < 0 ? "-1" : "1";
      } else if (field.name == "$exists") {
        out_ += AsksForPresence(field.value) ? "true" : "false";
      } else if (field.name == "$regex" && !field.value.IsContainer()) {
        out_ += HasFixedBeginning(field.value, bson) ? "/^?/" : field.value.type() == Type::kRegex ? "/?/" : "?";
      } else {
        at_operand_ = is_stage;
        Write(field.value, field.name);
        at_operand_ = false;
      }
    }
    out_ += '}';
  }

  // Elements of one shape are written once, so that the length of a list makes no new shape.
  void WriteElements(std::string_view bson) {
    const bool is_outermost = out_.size() + kLongestShape == end_;
    constexpr std::string_view kMore = ", ...";
    out_ += '[';
    size_t last = out_.size();
    size_t last_size = 0;
    for (const Field& element : Fields(bson)) {
      const size_t before = out_.size();
      if (before > last) out_ += ", ";
      const size_t begin = out_.size();
      at_stage_ = is_outermost;
      if (begin <= end_) Write(element.value, "");
      at_stage_ = false;
      const std::string_view written = out_;
      if (begin <= end_ && written.substr(begin) != written.substr(last, last_size)) {
        last = begin;
        last_size = out_.size() - begin;
        continue;
      }
      out_.resize(before);
      if (!out_.ends_with(kMore)) out_ += before > last ? kMore : "...";
      if (begin > end_ || !element.value.IsContainer()) break;
    }
    out_ += ']';
  }

  std::string& out_;
  const size_t end_;
  bool at_stage_ = false;    // the next value is a stage of the outermost pipeline
  bool at_operand_ = false;  // it is the operand of such a stage. Names of joins and directions of sorts are no data
};

}  // namespace

void AppendQuoted(std::string_view name, std::string* out) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (name.size() <= kLongestPlainName && std::ranges::all_of(name, is_plain)) {
    out->push_back('"');
    out->append(name).push_back('"');
  } else {
    *out += document::ToRelaxedJson(document::Value::String(Excerpt(name)).view());
  }
}

std::optional<std::string_view> ReadableBson(std::string_view sent, bool json, std::string* storage) {
  if (!json) return document::ValidateStructure(sent).ok() ? std::optional(sent) : std::nullopt;
  if (sent.size() > kLargestJson) return std::nullopt;
  const absl::StatusOr<document::Value> value = document::ValueFromJson(sent, document::JsonMode::kQuery);
  if (!value.ok() || !value->view().IsContainer()) return std::nullopt;
  return *storage = value->view().AsDocument();
}

bool AsksForPresence(ValueView operand) {
  if (operand.type() == Type::kBool) return operand.AsBool();
  return operand.IsNumber() ? operand.ToInt64() != 0 : operand.type() != Type::kNull;
}

bool HasFixedBeginning(ValueView regex, std::string_view operators) {
  if (regex.type() != Type::kRegex && regex.type() != Type::kString) return false;
  const bool is_text = regex.type() == Type::kString;
  const std::string_view pattern = is_text ? regex.AsString() : regex.RegexPattern();
  std::string_view options = is_text ? "" : regex.RegexOptions();
  for (const Field& field : Fields(operators)) {
    if (field.name == "$options" && field.value.type() == Type::kString) options = field.value.AsString();
  }
  return pattern.find('\0') == pattern.npos && options.find('\0') == options.npos &&
         !document::LiteralPrefix(document::Value::Regex(pattern, options).view()).empty();
}

bool IsPipeline(std::string_view bson) {
  const Fields::Iterator first = Fields(bson).begin();
  return first != std::default_sentinel && first->name == "0" && first->value.IsContainer();
}

void AppendShape(std::string_view bson, std::string* out) {
  ShapeWriter(out).Write({IsPipeline(bson) ? Type::kArray : Type::kDocument, bson}, "");
}

std::string ShapeOf(std::string_view filter, bool json) {
  if (filter.empty()) return "";
  std::string storage;
  const std::optional<std::string_view> bson = ReadableBson(filter, json, &storage);
  if (!bson) return "(not readable)";
  std::string shape;
  AppendShape(*bson, &shape);
  return shape;
}

std::string Excerpt(std::string_view text, size_t longest) {
  const std::string_view begin = document::Utf8Prefix(text, longest);
  return StrCat(EscapeBrokenUtf8(std::string(begin)), begin.size() < text.size() ? "..." : "");
}

}  // namespace terrane::workload
