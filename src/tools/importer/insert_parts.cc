#include "tools/importer/insert_parts.h"

#include <iterator>
#include <string>
#include <vector>

#include "common/base/plural.h"
#include "common/base/status.h"

namespace terrane::tools {
namespace {

constexpr size_t kPartDocuments = 1000;
constexpr size_t kPartBytes = 4 << 20;

// Returns the next documents, or none at the end.
absl::StatusOr<std::vector<std::string>> ReadPart(formats::DocumentReader& reader) {
  std::vector<std::string> documents;
  size_t bytes = 0;
  while (documents.size() < kPartDocuments && bytes < kPartBytes) {
    TERRANE_ASSIGN_OR_RETURN(const std::optional<formats::FoundDocument> found, reader.Next());
    if (!found) break;
    TERRANE_RETURN_IF_ERROR(found->refused);
    TERRANE_ASSIGN_OR_RETURN(std::string bson, reader.ToBson(found->text, found->place));
    bytes += bson.size();
    documents.push_back(std::move(bson));
  }
  return documents;
}

}  // namespace

absl::StatusOr<client::InsertResult> InsertInParts(client::Client& client, std::string_view collection,
                                                   formats::DocumentReader& reader, client::CallOptions call) {
  client::InsertResult all;
  const auto failed = [&all](const absl::Status& status) {
    return all.inserted == 0 ? status
                             : Annotate(status, StrCat("after ", Plural(all.inserted, "document"), " went in"));
  };
  int sent = 0;
  while (true) {
    const absl::StatusOr<std::vector<std::string>> documents = ReadPart(reader);
    if (!documents.ok()) return failed(documents.status());
    if (documents->empty() && sent == 0) return InvalidArgument("no document to insert");
    if (documents->empty()) return all;
    absl::StatusOr<client::InsertResult> part = client.Insert(collection, *documents, call);
    if (!part.ok()) return failed(part.status());
    all.inserted += part->inserted;
    for (v1::WriteError& error : part->errors) {
      error.set_index(error.index() + sent);
      all.errors.push_back(std::move(error));
    }
    std::move(part->ids.begin(), part->ids.end(), std::back_inserter(all.ids));
    sent += static_cast<int>(documents->size());
    if (call.retry) {
      call.retry->set_statement(call.retry->statement() + static_cast<int64_t>(documents->size()));
    }
  }
}

}  // namespace terrane::tools
