#include "postgres_tables.h"

#include <fstream>

#include "common/base/status.h"
#include "document/extended_json.h"
#include "point_documents.h"

namespace terrane::bench {

std::vector<std::string> PointRow(int64_t id) {
  return {StrCat(id), document::ToRelaxedJson(PointDocument(id))};
}

absl::Status FillPointTable(PostgresClient* client) {
  TERRANE_RETURN_IF_ERROR(
      client->Run("create table documents (id bigint primary key, document jsonb not null)").status());
  TERRANE_RETURN_IF_ERROR(client->Prepare("write", kInsertPoint));
  TERRANE_RETURN_IF_ERROR(client->Run("begin").status());
  for (int64_t id = 0; id < kPointDocuments; ++id) {
    TERRANE_RETURN_IF_ERROR(client->RunPrepared("write", PointRow(id)).status());
  }
  TERRANE_RETURN_IF_ERROR(client->Run("commit").status());
  return client->Run("vacuum analyze documents").status();
}

absl::Status CopyFile(PostgresClient* client, const std::filesystem::path& file, const std::string& name) {
  constexpr size_t kAtOnce = 64 << 10;
  TERRANE_RETURN_IF_ERROR(
      client->Run(StrCat("create table ", name, " (id bigint primary key, document jsonb not null)")).status());
  std::ifstream lines(file);
  int64_t id = 0;
  return client->Copy(StrCat("copy ", name, " (id, document) from stdin"), [&](std::string* rows) {
    for (std::string line; rows->size() < kAtOnce && std::getline(lines, line);) {
      StrAppend(rows, id++, "\t", line, "\n");
    }
  });
}

}  // namespace terrane::bench
