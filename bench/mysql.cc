// The section `mysql`.
#include <pwd.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <future>
#include <thread>

#include "common/runtime/process.h"
#include "load.h"
#include "sections.h"
#include "tools/cutover/mysql/connection.h"
#include "tools/cutover/mysql/mysql_source.h"
#include "tools/cutover/tool.h"
#include "tools/local_cluster/child_process.h"
#include "tools/local_cluster/free_ports.h"

namespace terrane::bench {
namespace {

constexpr std::chrono::minutes kLongestMysqlStep(10);
constexpr std::chrono::milliseconds kBetweenLooksAtMysql(50);
constexpr int kMysqlClients = 2;

absl::StatusOr<local_cluster::ProcessId> SpawnForMysql(const BenchOptions& options,
                                                       std::vector<std::string> arguments) {
  return local_cluster::Spawn({.arguments = std::move(arguments),
                               .output = options.directory / "mysql.output",
                               .working_directory = options.directory,
                               .tied_to_thread = true});
}

// Returns the seconds that the program has taken.
absl::StatusOr<double> TimeProgram(const BenchOptions& options, const std::vector<std::string>& arguments) {
  const auto start = std::chrono::steady_clock::now();
  TERRANE_ASSIGN_OR_RETURN(const local_cluster::ProcessId process, SpawnForMysql(options, arguments));
  if (!local_cluster::WaitForEnd(process, kLongestMysqlStep) || local_cluster::ExitCodeOf(process) != 0)
    return Unavailable(arguments[0], " has failed: ", ReadWholeFile(options.directory / "mysql.output").value_or(""));
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

// The tool leaves its collection closed, and a closed one cannot be dropped.
absl::Status DropCopy(client::Client& client) {
  v1::SetWriteGateRequest open;
  v1::SetWriteGateResponse opened;
  open.set_name("copy.orders");
  open.mutable_gate()->set_closed(false);
  TERRANE_RETURN_IF_ERROR(client.Administer(open, &opened));
  return client.DropCollection(open.name());
}

class MysqlBench {
 public:
  MysqlBench(const BenchOptions& options, Table* table) : options_(options), table_(*table) {}
  MysqlBench(const MysqlBench&) = delete;
  MysqlBench& operator=(const MysqlBench&) = delete;
  ~MysqlBench() {
    local_cluster::Signal(server_, SIGKILL);
    (void)local_cluster::WaitForEnd(server_, kLongestMysqlStep);
  }

  absl::Status Run() {
    TERRANE_RETURN_IF_ERROR(StartServer());
    TERRANE_ASSIGN_OR_RETURN(const auto cluster, StartCluster(options_, "from-mysql", 1));
    TERRANE_ASSIGN_OR_RETURN(const auto client, client::Client::Connect({.proxies = cluster->ProxyEndpoints(),
                                                                         .deadline = kLongestMysqlStep}));
    TERRANE_ASSIGN_OR_RETURN(
        const relational::Mapping mapping,
        relational::ParseMapping(
            StrCat(R"({"source": ")", uri_,
                   R"(", "copy.orders": {"embed": {"lines": {"table": "order_lines", "by": "order_id"}}}})")));
    TERRANE_RETURN_IF_ERROR(MeasureCopy(*client, mapping, cluster->ProxyEndpoints().front()));
    return MeasureEffect(*client, mapping);
  }

 private:
  absl::Status StartServer() {
    Random random(Random::SystemSeed());
    TERRANE_ASSIGN_OR_RETURN(const std::vector<uint16_t> ports, local_cluster::ChooseFreePorts(1, random));
    const std::string user = StrCat("--user=", getpwuid(geteuid())->pw_name),
                      data = StrCat("--datadir=", (options_.directory / "mysql").native());
    // A server that starts deletes all temporary tables in its tmpdir, also those of other servers.
    const std::string temporary = StrCat("--tmpdir=", options_.directory.native());
    TERRANE_RETURN_IF_ERROR(
        TimeProgram(options_, {"/usr/bin/mariadb-install-db", "--no-defaults", user, data, temporary,
                               "--auth-root-authentication-method=normal", "--skip-test-db"})
            .status());
    TERRANE_ASSIGN_OR_RETURN(
        server_, SpawnForMysql(options_, {"/usr/sbin/mariadbd", "--no-defaults", user, data, temporary,
                                          "--bind-address=127.0.0.1", StrCat("--port=", ports[0]), "--socket=socket",
                                          "--log-bin=binlog", "--server-id=1", "--binlog-format=ROW", "--sync-binlog=1",
                                          "--innodb-buffer-pool-size=1G"}));
    uri_ = StrCat("mysql://root@127.0.0.1:", ports[0], "/shop");
    const relational::Address address{.user = "root", .host = "127.0.0.1", .port = ports[0]};
    auto mysql = cutover::Connection::Open(address);
    for (; absl::IsUnavailable(mysql.status()) && State(server_) == local_cluster::ProcessState::kRunning;
         mysql = cutover::Connection::Open(address))
      std::this_thread::sleep_for(kBetweenLooksAtMysql);
    TERRANE_RETURN_IF_ERROR(mysql.status());
    for (const std::string& sql : std::vector<std::string>{
             "CREATE DATABASE shop", "USE shop",
             "CREATE TABLE orders (id INT PRIMARY KEY, customer VARCHAR(40), placed DATETIME, total DOUBLE, v INT)",
             "CREATE TABLE order_lines (order_id INT, line INT, sku VARCHAR(20), n INT, PRIMARY KEY (order_id, line))",
             StrCat("INSERT INTO orders SELECT seq, MD5(seq), NOW(), seq / 100, 0 FROM seq_1_to_", orders_),
             StrCat("INSERT INTO order_lines SELECT (seq + 1) DIV 2, seq % 2, LEFT(MD5(seq), 12), 1 FROM seq_1_to_",
                    2 * orders_)})
      TERRANE_RETURN_IF_ERROR((*mysql)->Execute(sql));
    return absl::OkStatus();
  }

  // The first copy of `cutover run`, until it has written the last document.
  absl::Status MeasureCopy(client::Client& client, const relational::Mapping& mapping, const std::string& proxy) {
    const auto start = std::chrono::steady_clock::now();
    std::chrono::duration<double> copy{};
    bool is_done = false;
    const auto stored = [&](const cutover::State& state) {
      if (copy.count() == 0 && state.collections.begin()->second.step != cutover::Progress::Step::kRows)
        copy = std::chrono::steady_clock::now() - start;
      is_done = !state.HasPasses();
    };
    absl::Status status = cutover::RunCutover(client, *cutover::MakeMysqlSource(client, mapping),
                                              {[](const std::string&) {}, stored, [&] { return is_done; }});
    if (!absl::IsCancelled(status)) return status;
    const std::string terrane = options_.programs / "terrane", file = options_.directory / "orders.ndjson";
    TERRANE_RETURN_IF_ERROR(
        TimeProgram(options_, {terrane, "--proxy", proxy, "export", "copy.orders", file, "--relaxed"}).status());
    TERRANE_RETURN_IF_ERROR(cutover::EnsureCollection(client, "plain.orders"));
    TERRANE_ASSIGN_OR_RETURN(const double plain,
                             TimeProgram(options_, {terrane, "--proxy", proxy, "import", "plain.orders", file}));
    const auto documents = static_cast<double>(orders_);
    table_.Add({"first copy from MariaDB", "throughput", documents / copy.count(), "documents/s", documents / plain,
                "import of a file", "3 rows each"});
    return absl::OkStatus();
  }

  // Each client reads and updates orders in turn.
  absl::StatusOr<LoadResult> LoadOnMysql(const relational::Address& address) const {
    std::vector<std::unique_ptr<cutover::Connection>> connections(kMysqlClients);
    for (auto& connection : connections) {
      TERRANE_ASSIGN_OR_RETURN(connection, cutover::Connection::Open(address));
    }
    return RunLoad(kMysqlClients, options_.WarmUp(), options_.Length(), [&](int number, int64_t sequence) {
      return connections[number]->Execute(
          StrCat(sequence % 2 == 0 ? "SELECT * FROM orders" : "UPDATE orders SET v = v + 1",
                 " WHERE id = ", 1 + (sequence * 7919 + int64_t{number} * 31) % orders_));
    });
  }

  absl::Status MeasureEffect(client::Client& client, const relational::Mapping& mapping) {
    TERRANE_ASSIGN_OR_RETURN(const LoadResult alone, LoadOnMysql(mapping.source));
    for (const bool copies : {false, true}) {
      if (copies) TERRANE_RETURN_IF_ERROR(DropCopy(client));
      std::atomic<bool> ended = false;
      auto tool = std::async(std::launch::async, [&] {
        return cutover::RunCutover(
            client, *cutover::MakeMysqlSource(client, mapping),
            {[](const std::string&) {}, [](const cutover::State&) {}, [&] { return ended.load(); }});
      });
      const absl::StatusOr<LoadResult> load = LoadOnMysql(mapping.source);
      ended = true;
      if (absl::Status status = tool.get(); !absl::IsCancelled(status)) return status;
      TERRANE_RETURN_IF_ERROR(load.status());
      const char* const section = copies ? "MariaDB during the first copy" : "MariaDB while the tool follows";
      table_.Add({section, "p50", load->p50_ms, "ms", alone.p50_ms, "without", ""});
      table_.Add({section, "p99", load->p99_ms, "ms", alone.p99_ms, "without", ""});
    }
    return absl::OkStatus();
  }

  const BenchOptions& options_;
  Table& table_;
  const int64_t orders_ = options_.quick ? 100'000 : 1'000'000;
  local_cluster::ProcessId server_;
  std::string uri_;
};

}  // namespace

absl::Status BenchMysql(const BenchOptions& options, Table* table) {
  return MysqlBench(options, table).Run();
}

}  // namespace terrane::bench
