#include "postgres_client.h"

#include <postgresql/libpq-fe.h>

#include "common/base/status.h"

namespace terrane::bench {
namespace {

using Result = std::unique_ptr<PGresult, decltype(&PQclear)>;

std::string WithoutNewline(std::string message) {
  while (!message.empty() && message.back() == '\n') message.pop_back();
  return message;
}

std::vector<const char*> Pointers(const std::vector<std::string>& values) {
  std::vector<const char*> pointers;
  pointers.reserve(values.size());
  for (const std::string& value : values) pointers.push_back(value.c_str());
  return pointers;
}

// Takes over the result.
absl::StatusOr<std::string> FirstValue(pg_conn* connection, PGresult* owned) {
  const Result result(owned, PQclear);
  switch (PQresultStatus(result.get())) {
    case PGRES_COMMAND_OK:
      return "";
    case PGRES_TUPLES_OK:
      if (PQntuples(result.get()) == 0) return NotFound("the query found no row");
      return std::string(PQgetvalue(result.get(), 0, 0), static_cast<size_t>(PQgetlength(result.get(), 0, 0)));
    default:
      return Unavailable("PostgreSQL: ", WithoutNewline(PQerrorMessage(connection)));
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<PostgresClient>> PostgresClient::Connect(const PostgresAddress& address) {
  const std::string port = StrCat(address.port);
  const char* const names[] = {"host", "port", "user", "password", "dbname", "sslmode", "gssencmode", nullptr};
  const char* const values[] = {
      "127.0.0.1", port.c_str(), address.user.c_str(), address.password.c_str(), address.database.c_str(), "disable",
      "disable",   nullptr};
  auto client = std::make_unique<PostgresClient>(PQconnectdbParams(names, values, 0));
  if (PQstatus(client->connection_) != CONNECTION_OK) {
    return Unavailable(WithoutNewline(PQerrorMessage(client->connection_)));
  }
  return client;
}

PostgresClient::~PostgresClient() {
  PQfinish(connection_);
}

std::string PostgresClient::Version() const {
  const char* const version = PQparameterStatus(connection_, "server_version");
  const std::string text = version == nullptr ? "" : version;
  return text.substr(0, text.find(' '));  // Debian adds the package's version
}

absl::StatusOr<std::string> PostgresClient::Run(const std::string& sql) {
  return FirstValue(connection_, PQexec(connection_, sql.c_str()));
}

absl::Status PostgresClient::Prepare(const std::string& name, const std::string& sql) {
  return FirstValue(connection_, PQprepare(connection_, name.c_str(), sql.c_str(), 0, nullptr)).status();
}

absl::StatusOr<std::string> PostgresClient::RunPrepared(const std::string& name,
                                                        const std::vector<std::string>& values) {
  return FirstValue(connection_, PQexecPrepared(connection_, name.c_str(), static_cast<int>(values.size()),
                                                Pointers(values).data(), nullptr, nullptr, 0));
}

absl::StatusOr<std::string> PostgresClient::RunUnprepared(const std::string& sql,
                                                          const std::vector<std::string>& values) {
  return FirstValue(connection_, PQexecParams(connection_, sql.c_str(), static_cast<int>(values.size()), nullptr,
                                              Pointers(values).data(), nullptr, nullptr, 0));
}

absl::Status PostgresClient::Copy(const std::string& sql, const std::function<void(std::string*)>& next) {
  const Result begun(PQexec(connection_, sql.c_str()), PQclear);
  bool open = PQresultStatus(begun.get()) == PGRES_COPY_IN;
  for (std::string rows; open; rows.clear()) {
    next(&rows);
    if (rows.empty()) break;
    open = PQputCopyData(connection_, rows.data(), static_cast<int>(rows.size())) == 1;
  }
  if (!open || PQputCopyEnd(connection_, nullptr) != 1) {
    return Unavailable("PostgreSQL: ", WithoutNewline(PQerrorMessage(connection_)));
  }
  absl::Status status = FirstValue(connection_, PQgetResult(connection_)).status();
  PQclear(PQgetResult(connection_));  // says that there are no more results
  return status;
}

}  // namespace terrane::bench
