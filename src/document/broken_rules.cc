#include "document/broken_rules.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "common/base/error_kind.h"
#include "common/base/status.h"
#include "document/backtracking_pattern.h"
#include "document/builder.h"
#include "document/collation.h"
#include "document/extended_json.h"
#include "document/filter/filter_node.h"
#include "document/filter/filter_schema.h"
#include "document/utf8.h"
#include "document/validate.h"
#include "document/work_meter.h"

namespace terrane::document {
namespace {
namespace broken_rules {

// A batch has such an error for each of its documents. The search ends when the details have about this size.
constexpr size_t kMostDetailBytes = 8 << 10;
constexpr size_t kBytesOfEntry = 128;  // besides its values
constexpr size_t kLongestValue = 1024;
// The text should fit into a status of gRPC.
constexpr size_t kMostTextBytes = 700;

struct Reason {
  std::string_view rule;
  std::string_view words;
};

// Applications show MongoDB's words to their users.
constexpr Reason kReasons[] = {
    {"$ne", "comparison succeeded"},
    {"$in", "no matching value found in array"},
    {"$nin", "matching value found in array"},
    {"$type", "type did not match"},
    {"$regex", "regular expression did not match"},
    {"$size", "array length was not equal to given size"},
    {"$all", "array did not contain all specified values"},
    {"$elemMatch", "array did not satisfy the child predicate"},
    {"$mod", "$mod did not evaluate to expected remainder"},
    {"$exists", "path does exist"},
    {"$expr", "expression did not match"},
    {"$not", "child expression matched"},
    {"$nor", "child expression matched"},
    {"type", "type did not match"},
    {"bsonType", "type did not match"},
    {"enum", "value was not found in enum"},
    {"not", "child expression matched"},
    {"oneOf", "more than one subschema matched"},
    {"multipleOf", "considered value is not a multiple of the specified value"},
    {"pattern", "regular expression did not match"},
    {"minLength", "specified string length was not satisfied"},
    {"maxLength", "specified string length was not satisfied"},
    {"minItems", "array did not match specified length"},
    {"maxItems", "array did not match specified length"},
    {"uniqueItems", "found a duplicate item"},
    {"items", "At least one item did not match the sub-schema"},
    {"additionalItems", "found additional items"},
    {"minProperties", "specified number of properties was not satisfied"},
    {"maxProperties", "specified number of properties was not satisfied"},
    {"dependencies", "a dependency was not satisfied"},
    {"patternProperties", "at least one property did not match the subschema"},
    {"additionalProperties", "at least one additional property did not match the subschema"},
};

std::string_view ReasonFor(std::string_view rule) {
  const auto* const reason = std::ranges::find(kReasons, rule, &Reason::rule);
  return reason != std::end(kReasons) ? reason->words : "comparison failed";
}

std::string Alone(const Field& field) {
  return Builder().AppendElement(field.element).Finish();
}

std::string RuleText(const Field& rule) {
  constexpr size_t kLongest = 200;
  return std::string(Utf8Prefix(ToRelaxedJson(Alone(rule)), kLongest));
}

// One condition of a filter.
struct Clause {
  std::string_view name;  // of its operator
  std::string filter;
};

std::vector<Clause> ClausesOf(std::string_view filter) {
  std::vector<Clause> clauses;
  for (const Field& field : Fields(filter)) {
    if (field.name == "$comment" || field.name == kCollationOperator) continue;
    if (field.name.starts_with('$')) {
      clauses.push_back({field.name, Alone(field)});
    } else if (!HoldsOperators(field.value)) {
      clauses.push_back({field.value.type() == Type::kRegex ? "$regex" : "$eq", Alone(field)});
    } else {
      const std::optional<ValueView> options = FindDirect(field.value.AsDocument(), "$options");
      for (const Field& one : Fields(field.value.AsDocument())) {
        Builder operators = Builder().AppendElement(one.element);
        if (one.name == "$regex" && options) operators.Append("$options", *options);
        if (one.name != "$options") clauses.push_back({one.name, Builder().Append(field.name, operators).Finish()});
      }
    }
  }
  return clauses;
}

// Tests the values that meet a keyword.
class KeywordTest {
 public:
  KeywordTest(std::string_view name, ValueView operand, std::string_view schema = "") {
    const WorkScope stored(WorkKind::kStored);
    test_ = ParseSchemaKeyword(name, operand, schema).value_or(nullptr);
  }
  bool Fails(ValueView value) const { return test_ != nullptr && !test_(value); }

 private:
  ValueTest test_;
};

KeywordTest TestOfSchema(ValueView schema) {
  return {"allOf", Value::Array(ArrayBuilder().Add(schema).Finish())};
}

// A value that a schema describes.
struct Subject {
  ValueView value;
  std::string prefix;  // empty, or its path and a dot
  bool is_told;        // the text names each of its broken rules

  Subject Inner(std::string_view name, ValueView inner) const { return {inner, StrCat(prefix, name, "."), is_told}; }
  Subject Untold() const { return {value, prefix, false}; }
  std::string Name() const {
    return prefix.empty() ? "the document" : StrCat("field '", prefix.substr(0, prefix.size() - 1), "'");
  }
};

class Search {
 public:
  Search(Collation collation, std::string_view document, int64_t now_ms)
      : collation_(collation), document_(document), now_ms_(now_ms) {}

  BrokenRules Run(std::string_view rules) {
    const Builder details = OfFilter(rules, /*is_told=*/true);
    if (text_.empty()) text_ = "it does not match the validator";
    if (is_full() || text_is_cut_) text_ += "; and perhaps more";
    return {std::move(text_), details.Finish()};
  }

 private:
  bool is_full() const { return bytes_ >= kMostDetailBytes; }

  void Tell(std::string_view why) {
    text_is_cut_ = text_is_cut_ || (!text_.empty() && text_.size() + why.size() > kMostTextBytes);
    if (!text_is_cut_) StrAppend(&text_, text_.empty() ? "" : "; ", why);
  }

  Builder Entry(std::string_view name) {
    bytes_ += kBytesOfEntry;
    return Builder().Append("operatorName", name);
  }

  void Show(std::string_view name, ValueView value, Builder* entry) {
    if (value.bytes().size() > kLongestValue || is_full() || !HasOnlyUtf8(value)) return;
    bytes_ += value.bytes().size();
    entry->Append(name, value);
  }

  void ShowNotes(std::string_view schema, Builder* entry) {
    for (const std::string_view note : {"title", "description"}) {
      if (const std::optional<ValueView> text = FindDirect(schema, note)) Show(note, *text, entry);
    }
  }

  void ShowFailure(std::string_view rule, ValueView value, Builder* entry) {
    entry->Append("reason", ReasonFor(rule));
    Show("consideredValue", value, entry);
    if (ReasonFor(rule) == ReasonFor("type")) entry->Append("consideredType", TypeName(value.type()));
  }

  std::optional<Filter> ParseFilter(std::string_view filter) const {
    const WorkScope stored(WorkKind::kStored);
    absl::StatusOr<Filter> parsed = Filter::Parse(collation_.InFilter(filter), now_ms_);
    return parsed.ok() ? std::optional(*std::move(parsed)) : std::nullopt;
  }

  bool Breaks(std::string_view filter) const {
    const std::optional<Filter> parsed = ParseFilter(filter);
    const absl::StatusOr<bool> matches = parsed ? parsed->Check(document_) : true;
    if (ErrorKindOf(matches.status()) == ErrorKind::kNeedsWorker) PatternWatch::Fail(matches.status());
    return !matches.value_or(false);
  }

  // ---- filters ----

  Builder OfFilter(std::string_view filter, bool is_told) {
    const std::vector<Clause> clauses = ClausesOf(filter);
    if (clauses.size() == 1) return OfClause(clauses[0], is_told);
    ArrayBuilder broken;
    for (size_t i = 0; i < clauses.size() && !is_full(); ++i) {
      if (Breaks(clauses[i].filter))
        broken.Add(Builder().Append("index", static_cast<int32_t>(i)).Append("details", OfClause(clauses[i], is_told)));
    }
    return Entry("$and").Append("clausesNotSatisfied", broken);
  }

  Builder OfClause(const Clause& clause, bool is_told) {
    const Field rule = *Fields(clause.filter).begin();
    Builder entry = Entry(clause.name);
    if (rule.name == "$jsonSchema") {
      ShowNotes(rule.value.AsDocument(), &entry);
      return entry.Append("schemaRulesNotSatisfied",
                          OfSchema({{Type::kDocument, document_}, "", is_told}, rule.value.AsDocument()));
    }
    if (is_told) TellClause(rule);
    if (rule.name == "$and" || rule.name == "$or")
      return entry.Append("clausesNotSatisfied", OfFilters(rule.value.AsDocument()));
    Show("specifiedAs", {Type::kDocument, clause.filter}, &entry);
    if (rule.name.starts_with('$')) return entry.Append("reason", ReasonFor(clause.name));
    const std::optional<ValueView> value = FindField(document_, rule.name);
    if (!value && IsMissing(rule.name))
      return entry.Append("reason", clause.name == "$exists" ? "path does not exist" : "field was missing");
    if (!value || clause.name == "$exists") return entry.Append("reason", ReasonFor(clause.name));
    ShowFailure(clause.name, *value, &entry);
    return entry;
  }

  void TellClause(const Field& rule) {
    const std::optional<Filter> parsed = ParseFilter(Alone(rule));
    const absl::Status failure = parsed ? parsed->Check(document_).status() : absl::OkStatus();
    Tell(StrCat("it does not match ", RuleText(rule), failure.ok() ? "" : ": ", MessageOf(failure)));
  }

  bool IsMissing(std::string_view path) const {
    return Breaks(Builder().Append(path, Builder().Append("$exists", true)).Finish());
  }

  ArrayBuilder OfFilters(std::string_view list) {
    ArrayBuilder broken;
    int32_t index = 0;
    for (const Field& one : Fields(list)) {
      if (!is_full() && Breaks(one.value.AsDocument()))
        broken.Add(Builder().Append("index", index).Append("details", OfFilter(one.value.AsDocument(), false)));
      ++index;
    }
    return broken;
  }

  // ---- schemas ----

  ArrayBuilder OfSchema(const Subject& subject, std::string_view schema) {
    ArrayBuilder broken;
    // A misspelled name is better told as the one that is missing.
    for (const bool is_last : {false, true}) {
      for (const Field& keyword : Fields(schema)) {
        if (is_full() || is_last != (keyword.name == "additionalProperties")) continue;
        if (KeywordTest(keyword.name, keyword.value, schema).Fails(subject.value))
          broken.Add(OfKeyword(subject, keyword, schema));
      }
    }
    return broken;
  }

  // The subject has the type for which the keyword holds.
  Builder OfKeyword(const Subject& subject, const Field& keyword, std::string_view schema) {
    Builder entry = Entry(keyword.name);
    if (keyword.name == "properties")
      return entry.Append("propertiesNotSatisfied", OfProperties(subject, keyword.value.AsDocument()));
    if (keyword.name == "required") {
      Show("specifiedAs", Value::Document(Alone(keyword)), &entry);
      return entry.Append("missingProperties", MissingNames(subject, keyword.value.AsDocument()));
    }
    if (subject.is_told) Tell(StrCat(subject.Name(), " does not meet ", RuleText(keyword)));
    if (keyword.name == "items" && keyword.value.type() == Type::kDocument) {
      ShowFirstBadItem(subject.Untold(), keyword.value, &entry.Append("reason", ReasonFor(keyword.name)));
    } else if (keyword.name.ends_with("Of") && keyword.value.IsContainer() &&
               (keyword.name != "oneOf" || KeywordTest("anyOf", keyword.value).Fails(subject.value))) {
      entry.Append("schemasNotSatisfied", OfSchemas(subject.Untold(), keyword.value.AsDocument()));
    } else {
      Show("specifiedAs", Value::Document(Alone(keyword)), &entry);
      if (keyword.name == "additionalProperties")
        return entry.Append("additionalProperties", AdditionalNames(subject, keyword, schema));
      ShowFailure(keyword.name, subject.value, &entry);
    }
    return entry;
  }

  ArrayBuilder OfProperties(const Subject& subject, std::string_view properties) {
    ArrayBuilder broken;
    for (const Field& property : Fields(properties)) {
      if (is_full() || !KeywordTest("properties", Value::Document(Alone(property))).Fails(subject.value)) continue;
      Builder entry;
      bytes_ += kBytesOfEntry + property.name.size();
      ShowNotes(property.value.AsDocument(), &entry.Append("propertyName", property.name));
      // A name with dots may lead through arrays.
      const std::optional<ValueView> value = FindField(subject.value.AsDocument(), property.name);
      const Subject inner = subject.Inner(property.name, value.value_or(ValueView()));
      const ArrayBuilder details = value ? OfSchema(inner, property.value.AsDocument()) : ArrayBuilder();
      if (details.size() == 0 && inner.is_told) Tell(inner.Name() + " does not meet its schema");
      broken.Add(entry.Append("details", details));
    }
    return broken;
  }

  ArrayBuilder OfSchemas(const Subject& subject, std::string_view list) {
    ArrayBuilder broken;
    int32_t index = 0;
    for (const Field& one : Fields(list)) {
      const ArrayBuilder details = OfSchema(subject, one.value.AsDocument());
      if (details.size() > 0) broken.Add(Builder().Append("index", index).Append("details", details));
      ++index;
    }
    return broken;
  }

  void ShowFirstBadItem(const Subject& array, ValueView schema, Builder* entry) {
    const KeywordTest test = TestOfSchema(schema);
    int32_t index = 0;
    for (const Field& item : Fields(array.value.AsDocument())) {
      if (test.Fails(item.value)) {
        entry->Append("itemIndex", index);
        entry->Append("details", OfSchema(array.Inner(item.name, item.value), schema.AsDocument()));
        return;
      }
      ++index;
    }
  }

  void AddName(std::string_view name, ArrayBuilder* names) {
    constexpr size_t kBytesOfElement = 12;
    name = Utf8Prefix(name, kLongestValue);
    bytes_ += name.size() + kBytesOfElement;
    names->Add(ReplaceBrokenUtf8(std::string(name)));
  }

  ArrayBuilder MissingNames(const Subject& subject, std::string_view required) {
    ArrayBuilder names;
    for (const Field& name : Fields(required)) {
      const Value alone = Value::Array(ArrayBuilder().Add(name.value).Finish());
      if ((is_full() && names.size() > 0) || !KeywordTest("required", alone).Fails(subject.value)) continue;
      if (subject.is_told) Tell(StrCat("field '", subject.prefix, name.value.AsString(), "' is required"));
      AddName(name.value.AsString(), &names);
    }
    return names;
  }

  ArrayBuilder AdditionalNames(const Subject& subject, const Field& keyword, std::string_view schema) {
    const KeywordTest test(keyword.name, keyword.value, schema);
    ArrayBuilder names;
    for (const Field& field : Fields(subject.value.AsDocument())) {
      if (!is_full() && test.Fails(Value::Document(Alone(field)))) AddName(field.name, &names);
    }
    return names;
  }

  const Collation collation_;
  const std::string_view document_;
  const int64_t now_ms_;
  std::string text_;
  bool text_is_cut_ = false;
  size_t bytes_ = 0;  // of the details, roughly
};

}  // namespace broken_rules
}  // namespace

BrokenRules FindBrokenRules(std::string_view rules, std::string_view document, int64_t now_ms) {
  return broken_rules::Search(Collation::OfFilter(rules), document, now_ms).Run(rules);
}

}  // namespace terrane::document
