// Parses the fields and options of text and geo indexes.
#include <algorithm>
#include <cmath>

#include "common/base/error_kind.h"
#include "document/builder.h"
#include "document/expression/expression_decimal.h"
#include "document/index/index_key.h"
#include "document/validate.h"

namespace terrane::document {

namespace {

constexpr std::string_view kAllTextFields = "$**";
constexpr int32_t kGreatestWeight = 99'999;
// MongoDB's versions of these kinds. Dumps name them; Terrane has only the behavior of the newest.
constexpr int32_t kSearchIndexVersion = 3;

// `option` is within [least, greatest], or missing.
absl::StatusOr<double> NumberOption(std::optional<ValueView> option, std::string_view name, double least,
                                    double greatest, double usual) {
  if (!option) return usual;
  const double number = option->IsNumber() ? expression::ToDouble(*option) : std::nan("");
  if (number >= least && number <= greatest) return number;
  return InvalidArgument(name, " must be a number from ", least, " to ", greatest);
}

absl::Status ReadWeights(ValueView weights, TextFields* text) {
  if (Equal(weights, Value::String(kAllTextFields))) {
    text->weights.emplace(kAllTextFields, 1);
    return absl::OkStatus();
  }
  if (weights.type() != Type::kDocument) return InvalidArgument("weights must be an object");
  for (const Field& field : Fields(weights.AsDocument())) {
    TERRANE_ASSIGN_OR_RETURN(
        const double weight,
        NumberOption(field.value, StrCat("the weight of field '", field.name, "'"), 1, kGreatestWeight, 1));
    text->weights[std::string(field.name)] = static_cast<int32_t>(weight);
  }
  return absl::OkStatus();
}

absl::Status ReadTextOptions(std::string_view options, TextFields* text, Builder* listed) {
  for (const Field& option : Fields(options)) {
    if (option.name == "weights") TERRANE_RETURN_IF_ERROR(ReadWeights(option.value, text));
    if (option.name != "default_language" && option.name != "language_override") continue;
    if (option.value.type() != Type::kString) return InvalidArgument(option.name, " must be a string");
    (option.name == "default_language" ? text->language : text->language_field) = option.value.AsString();
  }
  if (text->weights.empty()) return InvalidArgument("a text index needs at least one field");
  if (!CheckIndexPath(text->language_field).ok() || text->language_field.find('.') != std::string::npos)
    return InvalidArgument("language_override must be the name of a field, without dots and $");
  if (text_library != nullptr)
    TERRANE_RETURN_IF_ERROR(Annotate(text_library->check_language(text->language), "default_language"));
  Builder weights;
  for (const auto& [path, weight] : text->weights) {
    if (path != kAllTextFields) TERRANE_RETURN_IF_ERROR(CheckIndexPath(path));
    weights.Append(path, weight);
  }
  listed->Append("weights", weights)
      .Append("default_language", text->language)
      .Append("language_override", text->language_field);
  return absl::OkStatus();
}

absl::Status ReadGridOptions(std::string_view options, Grid* grid, Builder* listed) {
  for (const std::string_view name : {"bits", "min", "max", "coarsestIndexedLevel", "finestIndexedLevel"}) {
    if (const std::optional<ValueView> given = FindDirect(options, name)) listed->Append(name, *given);
  }
  if (!grid->is_flat) return absl::OkStatus();
  constexpr double kFarthest = 1e100;
  TERRANE_RETURN_IF_ERROR(NumberOption(FindDirect(options, "bits"), "bits", 1, 32, 0).status());
  TERRANE_ASSIGN_OR_RETURN(grid->min,
                           NumberOption(FindDirect(options, "min"), "min", -kFarthest, kFarthest, grid->min));
  TERRANE_ASSIGN_OR_RETURN(grid->max,
                           NumberOption(FindDirect(options, "max"), "max", -kFarthest, kFarthest, grid->max));
  return grid->min < grid->max ? absl::OkStatus() : InvalidArgument("min must be less than max");
}

absl::Status CheckSearchOptions(std::string_view options, IndexKey::Kind kind) {
  if (!options.empty()) TERRANE_RETURN_IF_ERROR(Annotate(ValidateStrictStructure(options), "search options"));
  for (const Field& option : Fields(options)) {
    if (!IsSearchOption(option.name)) return InvalidArgument("an index has no search option '", option.name, "'");
    if (option.name == "weights" && kind != IndexKey::Kind::kText)
      return InvalidArgument("weights are for a text index");
  }
  return absl::OkStatus();
}

}  // namespace

bool IsSearchOption(std::string_view name) {
  constexpr std::string_view kNames[] = {
      "weights", "default_language",     "language_override", "textIndexVersion", "2dsphereIndexVersion", "bits", "min",
      "max",     "coarsestIndexedLevel", "finestIndexedLevel"};
  return std::ranges::count(kNames, name) > 0;
}

absl::Status IndexKey::AddSearchPart(const Field& field) {
  const std::string_view type = field.value.AsString();
  const Kind kind = type == "text" ? Kind::kText : Kind::kGeo;
  if (type == "2d" && !parts_.empty())
    return InvalidArgument("index field '", field.name, "': a 2d field must be the first");
  if (grid_.is_flat || (kind_ != Kind::kPlain && kind_ != kind))
    return InvalidArgument("index field '", field.name, "': an index cannot have fields of two special kinds");
  if (std::exchange(kind_, kind) == Kind::kPlain) special_part_ = parts_.size();
  if (kind == Kind::kText) return AddTextPart(field.name);
  TERRANE_RETURN_IF_ERROR(CheckIndexPath(field.name));
  if (std::ranges::count(parts_, field.name, &Part::path) > 0)
    return InvalidArgument("index field '", field.name, "' is there twice");
  grid_.is_flat = type == "2d";
  derived_parts_ |= 1U << parts_.size();
  parts_.push_back({std::string(field.name)});
  return absl::OkStatus();
}

absl::Status IndexKey::AddTextPart(std::string_view path) {
  if (derived_parts_ == 0) {
    if (std::ranges::any_of(parts_, [](const Part& part) { return part.path == kTermPart || part.path == kScorePart; }))
      return InvalidArgument("a text index needs the names _fts and _ftsx for itself");
    derived_parts_ = 3U << parts_.size();
    parts_.insert(parts_.end(), {{std::string(kTermPart)}, {std::string(kScorePart), /*descending=*/true}});
  }
  if (parts_.back().path != kScorePart)
    return InvalidArgument("index field '", path, "': the text fields must be next to each other");
  if (path != kTermPart) text_.weights.emplace(path, 1);
  return absl::OkStatus();
}

absl::Status IndexKey::SetSearchOptions(std::string_view options) {
  TERRANE_RETURN_IF_ERROR(CheckSearchOptions(options, kind_));
  if (derived_parts_ == 0) return absl::OkStatus();
  format_ = kSearchIndexFormat;
  sparse_ = false;  // only words and locations decide whether a document has entries
  const bool is_text = kind_ == Kind::kText;
  if (!collation_.is_simple() && (is_text || grid_.is_flat))
    return InvalidArgument(R"(a text or 2d index needs the collation {"locale": "simple"})");
  Builder listed;
  TERRANE_RETURN_IF_ERROR(is_text ? ReadTextOptions(options, &text_, &listed)
                                  : ReadGridOptions(options, &grid_, &listed));
  if (const std::string_view name = is_text ? "textIndexVersion" : "2dsphereIndexVersion"; !grid_.is_flat) {
    TERRANE_ASSIGN_OR_RETURN(const double version, NumberOption(FindDirect(options, name), name, 1, kSearchIndexVersion,
                                                                kSearchIndexVersion));
    listed.Append(name, static_cast<int32_t>(version));
  }
  listed_options_ = listed.Finish();
  if (!is_text) return absl::OkStatus();
  Builder key;
  for (const Part& part : parts_) {
    key.Append(part.path, part.path == kTermPart ? Value::String("text")
                                                 : Value::Int32(part.descending && part.path != kScorePart ? -1 : 1));
  }
  listed_key_ = key.Finish();
  return absl::OkStatus();
}

std::optional<size_t> IndexKey::GeoPartOf(std::string_view path) const {
  for (size_t i = 0; kind_ == Kind::kGeo && i < parts_.size(); ++i) {
    if ((derived_parts_ >> i & 1U) != 0 && parts_[i].path == path) return i;
  }
  return std::nullopt;
}

uint64_t IndexKey::Fingerprint() const {
  if (kind_ == Kind::kText && text_library != nullptr) return text_library->fingerprint(text_.libraries);
  const bool has_geometry = format_ == kSearchIndexFormat;  // in its key or its filter
  return collation_.Fingerprint() ^ (has_geometry && geo_library != nullptr ? geo_library->fingerprint() : 0);
}

}  // namespace terrane::document
