#include "document/search/meta.h"

#include <cstring>

#include "common/base/status.h"
#include "document/builder.h"

namespace terrane::document {

namespace {

void ReplaceMeta(std::string_view element, std::string* document) {
  document->replace(sizeof(uint32_t), MetaOf(*document).size(), element);
  const auto size = static_cast<uint32_t>(document->size());
  std::memcpy(document->data(), &size, sizeof(size));
}

void AddMetaUses(std::string_view bson, MetaUse* use) {
  for (const Field& field : Fields(bson)) {
    if (field.name == "$literal" || field.name == "$unionWith" || field.name == "$match") continue;
    const ValueView value = field.name == "$lookup" && field.value.IsContainer()
                                ? FindDirect(field.value.AsDocument(), "let").value_or(ValueView())
                                : field.value;
    if (value.IsContainer()) AddMetaUses(value.AsDocument(), use);
    if (field.name == "$meta" && PathOfMeta(value).ok())
      (value.AsString() == "textScore" ? use->score : use->distance) = true;
    use->score = use->score || field.name == kScorePath;
    use->distance = use->distance || field.name == kDistancePath;
  }
}

}  // namespace

std::string WantingMeta(std::string_view filter) {
  Builder all;
  for (const Field& field : Fields(filter)) {
    if (field.name != kWithMetaOperator) all.AppendElement(field.element);
  }
  return all.Append(kWithMetaOperator, true).Finish();
}

void DropMeta(std::string* document) {
  if (!MetaOf(*document).empty()) ReplaceMeta("", document);
}

void SetMeta(std::string_view element, std::string* document) {
  if (!element.empty()) ReplaceMeta(element, document);
}

absl::StatusOr<std::string> PathOfMeta(ValueView keyword) {
  const std::string_view name = keyword.type() == Type::kString ? keyword.AsString() : "";
  if (name == "textScore" || name == "geoNearDistance" || name == "geoNearPoint") return StrCat(kMetaField, ".", name);
  return InvalidArgument("$meta is supported with textScore, geoNearDistance and geoNearPoint");
}

MetaUse MetaUsedBy(std::string_view bson) {
  MetaUse use;
  if (bson.find("meta") != bson.npos) AddMetaUses(bson, &use);
  return use;
}

}  // namespace terrane::document
