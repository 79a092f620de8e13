#include "tools/cutover/mysql/connection.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "common/base/clock.h"
#include "common/base/random.h"
#include "common/base/status.h"
#include "tools/cutover/mysql/mariadb_library.h"
#include "tools/cutover/mysql/tls_mode.h"

namespace terrane::cutover {
namespace {

constexpr unsigned kConnectSeconds = 10;
constexpr std::chrono::seconds kFreshAnswer(1);
constexpr unsigned kLockTimeout = 1205, kDeadlock = 1213, kTlsError = 2026;
constexpr char kNoTls[] = "TLS is required, but this MySQL does not offer it";

// The way back must not let a deleted parent take rows along that still live in Terrane, and must keep a key of 0.
constexpr char kSessionSettings[] =
    "SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 1, foreign_key_checks = 0, sql_quote_show_create = 1, "
    "sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', sql_safe_updates = 0, "
    "sql_select_limit = 18446744073709551615, lock_wait_timeout = 30, net_write_timeout = 3600";

bool IsAmong(unsigned number, std::initializer_list<unsigned> numbers) {
  return std::find(numbers.begin(), numbers.end(), number) != numbers.end();
}

absl::StatusCode CodeOfMysqlError(unsigned number) {
  // The client's own errors, except those of TLS and of a missing plugin.
  const bool is_of_connection = number >= 2000 && number < 3000 && !IsAmong(number, {2026, 2059, 2061});
  // Too many connections, shutdown, network, killed, altered table, idle for too long, the same server id.
  if (is_of_connection || IsAmong(number, {kLockTimeout, kDeadlock, 1040, 1053, 1152, 1158, 1159, 1160, 1161, 1317,
                                           1412, 1684, 1927, 4031, 4052}))
    return absl::StatusCode::kUnavailable;
  if (IsAmong(number, {1045, 1698})) return absl::StatusCode::kUnauthenticated;
  if (IsAmong(number, {1044, 1142, 1143, 1227, 1419})) return absl::StatusCode::kPermissionDenied;
  if (number == 1236) return absl::StatusCode::kDataLoss;
  if (IsAmong(number, {1062, 1586})) return absl::StatusCode::kAlreadyExists;
  // NULL, size, range, format, no default, no partition, geometry, JSON, CHECK.
  if (IsAmong(number, {1048, 1118, 1264, 1265, 1292, 1300, 1364, 1366, 1367, 1406, 1416, 1526, 1690, 1977, 3037,
                       3070, 3071, 3072, 3140, 3616, 3617, 3643, 3819, 3854, 3988, 4025, 4048, 4049, 4050}))
    return absl::StatusCode::kInvalidArgument;
  return absl::StatusCode::kFailedPrecondition;
}

// libmariadb lets an option file override its arguments. So this file includes the address's, and then names the
// address's authority.
absl::Status WriteOverridingOptions(const std::string& path, const relational::Address& address) {
  std::ofstream file(path);
  file << "!include " << address.option_file << "\n[client]\nssl-ca=\""
       << absl::StrReplaceAll(address.tls_ca, {{"\\", "\\\\"}}) << "\"\n";
  return file.flush() ? absl::OkStatus() : Unavailable("cannot write an option file in memory, at ", path);
}

void AskForTls(MYSQL* handle, TlsMode mode, const std::string& ca) {
  if (mode == TlsMode::kUnset) return;
  // Up to 3.3, libmariadb checks the chain whenever it has an authority. Later versions are not trusted to.
  constexpr TlsMode kFirstVerified = MARIADB_PACKAGE_VERSION_ID < 30400 ? TlsMode::kVerifyIdentity : TlsMode::kVerifyCa;
  const my_bool encrypts = mode == TlsMode::kDisabled ? 0 : 1;
  const my_bool verifies = mode >= kFirstVerified ? 1 : 0;
  if (encrypts != 0 && !ca.empty()) Mariadb().mysql_options(handle, MYSQL_OPT_SSL_CA, ca.c_str());
  Mariadb().mysql_options(handle, MYSQL_OPT_SSL_ENFORCE, &encrypts);
  Mariadb().mysql_options(handle, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verifies);
}

// libmariadb continues without TLS if the server has none, and may then send the password in clear text. So this reads
// the server's greeting first. It allows no way to log in, and so sends nothing.
bool LacksTls(const relational::Address& address) {
  const std::unique_ptr<MYSQL, void (*)(MYSQL*)> handle(Mariadb().mysql_init(nullptr), Mariadb().mysql_close);
  if (handle == nullptr) return false;
  const unsigned protocol = MYSQL_PROTOCOL_TCP;
  Mariadb().mysql_options(handle.get(), MYSQL_OPT_CONNECT_TIMEOUT, &kConnectSeconds);
  Mariadb().mysql_options(handle.get(), MYSQL_OPT_PROTOCOL, &protocol);
  Mariadb().mysql_options(handle.get(), MARIADB_OPT_RESTRICTED_AUTH, "none");
  Mariadb().mysql_real_connect(handle.get(), address.host.c_str(), address.user.c_str(), "", nullptr, address.port,
                               nullptr, 0);
  return handle->server_capabilities != 0 && (handle->server_capabilities & CLIENT_SSL) == 0;
}

void AppendLittle(uint64_t number, int size, std::string* bytes) {
  for (int i = 0; i < size; ++i) *bytes += static_cast<char>(number >> (8 * i));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Connection>> Connection::Open(const relational::Address& address,
                                                             std::chrono::seconds patience) {
  const MariadbLibrary& library = Mariadb();
  TERRANE_RETURN_IF_ERROR(library.status);
  for (const std::string& file : {address.option_file, address.tls_ca}) {
    if (!file.empty() && !std::ifstream(file)) return InvalidArgument("cannot read the file ", file);
  }
  TERRANE_ASSIGN_OR_RETURN(TlsMode tls, TlsModeOf(address));
  if (tls >= TlsMode::kPreferred && tls < TlsMode::kVerifyIdentity && address.socket.empty() && LacksTls(address)) {
    if (tls != TlsMode::kPreferred) return FailedPrecondition(kNoTls);
    tls = TlsMode::kDisabled;
  }
  MYSQL* const handle = library.mysql_init(nullptr);
  if (handle == nullptr) return absl::ResourceExhaustedError("no memory for a connection to MySQL");
  std::unique_ptr<Connection> connection(new Connection(handle));
  const auto seconds = static_cast<unsigned>(patience.count());
  const unsigned protocol = address.socket.empty() ? MYSQL_PROTOCOL_TCP : MYSQL_PROTOCOL_SOCKET, no = 0;
  library.mysql_options(handle, MYSQL_OPT_CONNECT_TIMEOUT, &kConnectSeconds);
  library.mysql_options(handle, MYSQL_OPT_READ_TIMEOUT, &seconds);
  library.mysql_options(handle, MYSQL_OPT_WRITE_TIMEOUT, &seconds);
  library.mysql_options(handle, MYSQL_OPT_PROTOCOL, &protocol);
  library.mysql_options(handle, MYSQL_OPT_LOCAL_INFILE, &no);
  library.mysql_options(handle, MYSQL_SET_CHARSET_NAME, "utf8mb4");
  if (!library.plugins.empty()) library.mysql_options(handle, MYSQL_PLUGIN_DIR, library.plugins.c_str());
  std::string option_file = address.option_file;
  const bool overrides = !option_file.empty() && !address.tls_ca.empty();
  const int in_memory = overrides ? ::memfd_create("options", MFD_CLOEXEC) : -1;
  const absl::Cleanup close_file = [in_memory] {
    if (in_memory >= 0) ::close(in_memory);
  };
  if (overrides) {
    option_file = StrCat("/proc/self/fd/", in_memory);
    TERRANE_RETURN_IF_ERROR(WriteOverridingOptions(option_file, address));
  }
  if (!option_file.empty()) library.mysql_options(handle, MYSQL_READ_DEFAULT_FILE, option_file.c_str());
  AskForTls(handle, tls, address.tls_ca);
  const bool by_socket = !address.socket.empty();
  if (library.mysql_real_connect(handle, by_socket ? "localhost" : address.host.c_str(), address.user.c_str(),
                                 address.password ? address.password->c_str() : nullptr, address.database.c_str(),
                                 address.port, by_socket ? address.socket.c_str() : nullptr,
                                 CLIENT_FOUND_ROWS) == nullptr) {
    const bool may_lack_name = tls == TlsMode::kVerifyIdentity && library.mysql_errno(handle) == kTlsError;
    if (!may_lack_name) return connection->Error();
    return FailedPrecondition(
        MessageOf(connection->Error()),
        ". For the certificate that MySQL generates, which names no host, add tls_mode=verify_ca");
  }
  if (tls >= TlsMode::kRequired && !by_socket && library.mysql_get_ssl_cipher(handle) == nullptr)
    return FailedPrecondition(kNoTls);
  connection->is_mariadb_ =
      std::string_view(library.mysql_get_server_info(handle)).find("MariaDB") != std::string::npos;
  TERRANE_RETURN_IF_ERROR(connection->Execute(kSessionSettings));
  TERRANE_RETURN_IF_ERROR(connection->Execute("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"));
  return connection;
}

Connection::~Connection() {
  Mariadb().mysql_close(handle_);
}

absl::Status Connection::Error() const {
  const unsigned number = Mariadb().mysql_errno(handle_);
  if (number == 0) return Unavailable("MySQL has closed the connection");
  const bool is_of_a_value = std::string_view(Mariadb().mysql_sqlstate(handle_)).starts_with("22");
  return MakeStatus(is_of_a_value ? absl::StatusCode::kInvalidArgument : CodeOfMysqlError(number),
                    "MySQL: ", Mariadb().mysql_error(handle_), " (error ", number, ")");
}

bool Connection::MissedLock() const {
  return IsAmong(Mariadb().mysql_errno(handle_), {kLockTimeout, kDeadlock});
}

bool Connection::RefusedOnlyTheRow() {
  // Disk, engine, read only, unknown column or table, a trigger's definer or signal.
  if (IsAmong(Mariadb().mysql_errno(handle_), {1021, 1030, 1036, 1054, 1114, 1146, 1290, 1449, 1644, 1792, 1836}))
    return false;
  return Execute("DO 0").ok() && (handle_->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

int64_t Connection::Matched() const {
  return static_cast<int64_t>(Mariadb().mysql_affected_rows(handle_));
}

absl::Status Connection::Stream(std::string_view sql, const std::function<bool(relational::Row)>& take) {
  const MariadbLibrary& library = Mariadb();
  const MonotonicTime start = Clock::System()->Now();
  if (library.mysql_real_query(handle_, sql.data(), sql.size()) != 0) return Error();
  last_answer_ = start;
  const unsigned columns = library.mysql_field_count(handle_);
  if (columns == 0) return absl::OkStatus();
  MYSQL_RES* const result = library.mysql_use_result(handle_);
  if (result == nullptr) return Error();
  bool wanted = true;
  while (char* const* const cells = library.mysql_fetch_row(result)) {
    if (!wanted) continue;
    const auto* const sizes = library.mysql_fetch_lengths(result);
    relational::Row row(columns);
    for (unsigned i = 0; i < columns; ++i) {
      if (cells[i] != nullptr) row[i].emplace(cells[i], sizes[i]);
    }
    wanted = take(std::move(row));
  }
  absl::Status status = library.mysql_errno(handle_) == 0 ? absl::OkStatus() : Error();
  library.mysql_free_result(result);
  return status;
}

absl::Status Connection::Execute(std::string_view sql) {
  return Stream(sql, [](const relational::Row&) { return false; });
}

absl::StatusOr<std::vector<relational::Row>> Connection::Query(std::string_view sql) {
  std::vector<relational::Row> rows;
  TERRANE_RETURN_IF_ERROR(Stream(sql, [&](relational::Row row) {
    rows.push_back(std::move(row));
    return true;
  }));
  return rows;
}

absl::StatusOr<std::string> Connection::QueryCell(std::string_view sql) {
  TERRANE_ASSIGN_OR_RETURN(const std::vector<relational::Row> rows, Query(sql));
  return rows.empty() ? "" : rows[0][0].value_or("");
}

absl::Status Connection::CheckAlive() {
  return Clock::System()->Now() - last_answer_ < kFreshAnswer ? absl::OkStatus() : Execute("DO 1");
}

absl::Status Connection::StartLog(const relational::LogPosition& position) {
  TERRANE_RETURN_IF_ERROR(
      Execute("SET @master_binlog_checksum = @@global.binlog_checksum, "
              "@source_binlog_checksum = @@global.binlog_checksum, @mariadb_slave_capability = 4"));
  std::string command;
  AppendLittle(position.offset, 4, &command);
  AppendLittle(0, 2, &command);
  // Two readers with the same server id cut each other off.
  AppendLittle(Random::SystemSeed() | uint64_t{1} << 31, 4, &command);
  command += position.file;
  const int failed = handle_->methods->db_command(handle_, COM_BINLOG_DUMP, command.data(), command.size(), 1, nullptr);
  return failed == 0 ? absl::OkStatus() : Error();
}

absl::StatusOr<std::string_view> Connection::NextEvent() {
  const uint64_t size = Mariadb().mysql_net_read_packet(handle_);
  // The library's mark of an error has only 32 bits.
  if (static_cast<uint32_t>(size) == UINT32_MAX || size == 0 || handle_->net.read_pos[0] != 0) return Error();
  return std::string_view(reinterpret_cast<const char*>(handle_->net.read_pos) + 1, size - 1);
}

absl::Status InSnapshot(Connection& mysql, const std::function<absl::Status()>& body) {
  TERRANE_RETURN_IF_ERROR(mysql.Execute("START TRANSACTION WITH CONSISTENT SNAPSHOT"));
  absl::Status status = body();
  status.Update(mysql.Execute(status.ok() ? "COMMIT" : "ROLLBACK"));
  return status;
}

int64_t NumberOf(const relational::Cell& cell) {
  int64_t number = 0;
  return cell && absl::SimpleAtoi(*cell, &number) ? number : 0;
}

}  // namespace terrane::cutover
