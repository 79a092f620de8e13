#include "tools/importer/measurements.h"

#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <vector>

#include "document/builder.h"
#include "document/bytes.h"

namespace terrane::tools {
namespace {

// A derived `_id` has the seconds, this mark, and 6 bytes of a hash.
constexpr std::string_view kMarkOfDerivedIds = "\xff\xff";
constexpr size_t kBytesOfSeconds = 4, kBytesOfAnObjectId = 12;

document::Value DerivedId(std::string_view ordered, document::ValueView time) {
  const std::chrono::milliseconds ms(time.type() == document::Type::kDate ? time.AsDateMs() : 0);
  std::string bytes;
  document::AppendBig(static_cast<uint32_t>(std::chrono::floor<std::chrono::seconds>(ms).count()), &bytes);
  bytes.append(kMarkOfDerivedIds);
  document::AppendBig(uint64_t{XXH3_64bits(ordered.data(), ordered.size())}, &bytes);
  return document::Value::ObjectId(bytes.substr(0, kBytesOfAnObjectId));
}

}  // namespace

std::string StoredMeasurement(std::string_view bson, const v1::TimeSeries& series) {
  std::vector<document::Field> fields;
  for (const document::Field& field : document::Fields(bson)) fields.push_back(field);
  const auto place = [&](const document::Field& field) {
    return std::tuple(field.name != "_id", field.name != series.time_field(), field.name != series.meta_field(),
                      field.name);
  };
  std::ranges::stable_sort(fields, {}, place);
  const auto with_fields = [&](document::Builder first) {
    for (const document::Field& field : fields) first.AppendElement(field.element);
    return first.Finish();
  };
  std::string ordered = with_fields({});
  if (!fields.empty() && fields.front().name == "_id") return ordered;
  const document::ValueView time = document::FindDirect(ordered, series.time_field()).value_or(document::ValueView());
  return with_fields(document::Builder().Append("_id", DerivedId(ordered, time)));
}

bool IsDerivedId(document::ValueView id) {
  return id.type() == document::Type::kObjectId &&
         id.AsObjectId().substr(kBytesOfSeconds).starts_with(kMarkOfDerivedIds);
}

uint32_t SecondsIn(document::ValueView object_id) {
  uint32_t seconds = 0;
  for (const char byte : object_id.AsObjectId().substr(0, kBytesOfSeconds))
    seconds = seconds << 8 | static_cast<unsigned char>(byte);
  return seconds;
}

}  // namespace terrane::tools
