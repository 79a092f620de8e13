#include "document/geo/library.h"

#include "common/base/strings.h"
#include "document/builder.h"
#include "document/geo/cells.h"
#include "document/geo/searches.h"
#include "document/shard_key.h"

namespace terrane::geo {

namespace {

// Of the cells of lines and triangles of many sizes, and of their corners.
uint64_t ComputeFingerprint() {
  using document::ArrayBuilder;
  using document::Builder;
  std::string results;
  for (int i = 0; i < 16; ++i) {
    const double size = 40.0 / (1 << i), x = 21.3 * i - 170, y = 10.1 * i - 75;
    ArrayBuilder ring;
    for (const Pair corner : {Pair{x, y}, Pair{x + size, y}, Pair{x, y + size}, Pair{x, y}})
      ring.Add(ArrayBuilder().Add(corner.x).Add(corner.y));
    for (const std::string_view type : {"MultiPoint", "LineString", "Polygon"}) {
      const Builder shape =
          Builder().Append("type", type).Append("coordinates", type == "Polygon" ? ArrayBuilder().Add(ring) : ring);
      const auto cells = CellsOfDocument({}, Builder().Append("a", shape).Finish(), "a");
      for (const document::Cell cell : cells.value()) StrAppend(&results, cell.id, " ");
    }
  }
  return document::HashValue(document::Value::String(results));
}

uint64_t Fingerprint() {
  static const uint64_t fingerprint = ComputeFingerprint();
  return fingerprint;
}

}  // namespace

void Install() {
  static constexpr document::GeoLibrary kLibrary{CellsOfDocument, ParseRegion, ParseNear, Fingerprint};
  document::geo_library = &kLibrary;
}

}  // namespace terrane::geo
