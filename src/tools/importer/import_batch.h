// A batch of documents of an import: converts them, sends them and collects the results. Internal to the importer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/importer/importer.h"
#include "tools/importer/key_order.h"

namespace terrane::tools {

// The text of some documents, in the order of the file.
struct ImportBatch {
  struct Item {
    formats::DocumentPlace place;
    size_t begin = 0, size = 0;  // in `texts`
    absl::Status refused;
  };
  int64_t sequence = 0;  // 0 for the first batch of an import, then 1, ...
  std::string texts;
  std::vector<Item> items;

  void Add(const formats::FoundDocument& found) {
    items.push_back({found.place, texts.size(), found.text.size(), found.refused});
    texts.append(found.text);
  }
  std::string_view TextOf(const Item& item) const { return std::string_view(texts).substr(item.begin, item.size); }
};

struct ImportBatchResult {
  ImportProgress counts;  // without `done`
  std::vector<RefusedDocument> refused;
};

// Blocks until each document is stored or refused. After an error of the cluster, some documents may be stored.
absl::StatusOr<ImportBatchResult> WriteBatch(client::Client& client, const formats::DocumentReader& reader,
                                             const ImportOptions& options, const ImportBatch& batch, KeyOrder& order);

}  // namespace terrane::tools
