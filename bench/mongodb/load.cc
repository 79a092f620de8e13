// terrane-bench-load: sends one kind of request from many threads. See kUsage.
#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <latch>
#include <map>
#include <string_view>
#include <thread>
#include <vector>

#include "shop_client.h"

namespace terrane::bench {
namespace {

constexpr const char* kUsage = R"(Usage: terrane-bench-load URI KIND CLIENTS ORDERS RATE
Prints "ready", sends requests until standard input ends, and prints their rate and latencies as JSON.
  URI   may name the database; default: shop
  KIND  read, list, range, insert, update, update-indexed, hot, transaction, mixed,
        read-by-code, update-by-code, insert-code, insert-ordered or insert-unordered
  RATE  requests a second, whose latencies count from their planned time; 0: as many as possible
)";

using Clock = std::chrono::steady_clock;
using Request = bool (ShopClient::*)();

const std::map<std::string_view, Request> kRequests = {
    {"read", &ShopClient::Read},
    {"list", &ShopClient::List},
    {"range", &ShopClient::Range},
    {"insert", &ShopClient::Insert},
    {"update", &ShopClient::Update},
    {"update-indexed", &ShopClient::UpdateIndexed},
    {"hot", &ShopClient::Hot},
    {"transaction", &ShopClient::Transaction},
    {"mixed", &ShopClient::Mixed},
    {"read-by-code", &ShopClient::ReadByCode},
    {"update-by-code", &ShopClient::UpdateByCode},
    {"insert-code", &ShopClient::InsertCode},
    {"insert-ordered", &ShopClient::InsertOrdered},
    {"insert-unordered", &ShopClient::InsertUnordered},
};

struct LoadOptions {
  Request request = nullptr;
  int clients = 0;
  int orders = 0;
  int rate = 0;
};

class ShopLoad {
 public:
  ShopLoad(const mongoc_uri_t* uri, const LoadOptions& options)
      : options_(options),
        pool_(mongoc_client_pool_new(uri), mongoc_client_pool_destroy),
        connected_(options.clients),
        latencies_ms_(options.clients) {
    mongoc_client_pool_max_size(pool_.get(), options.clients);
  }

  void Run() {
    std::vector<std::thread> threads;
    threads.reserve(options_.clients);
    for (int number = 0; number < options_.clients; ++number) {
      threads.emplace_back([this, number] {
        mongoc_client_t* const connection = mongoc_client_pool_pop(pool_.get());
        RunClient(connection, number);
        mongoc_client_pool_push(pool_.get(), connection);
      });
    }
    connected_.wait();
    start_ = Clock::now();
    started_.count_down();
    std::puts("ready");
    std::fflush(stdout);
    while (std::getchar() != EOF) {
    }
    stop_ = true;
    for (std::thread& thread : threads) thread.join();
    PrintResult(Seconds());
  }

 private:
  double Seconds() const { return std::chrono::duration<double>(Clock::now() - start_).count(); }

  bool Send(ShopClient& client) {
    if ((client.*options_.request)()) return true;
    if (errors_++ == 0) std::fprintf(stderr, "a request failed: %s\n", client.error());
    return false;
  }

  void RunClient(mongoc_client_t* connection, int number) {
    ShopClient client(connection, options_.orders);
    Send(client);  // connects, so it is not timed
    connected_.count_down();
    started_.wait();
    int64_t turn = number;
    do {
      const double planned = options_.rate > 0 ? static_cast<double>(turn) / options_.rate : Seconds();
      std::this_thread::sleep_for(std::chrono::duration<double>(planned - Seconds()));
      if (Send(client)) latencies_ms_[number].push_back(1000 * (Seconds() - planned));
      turn += options_.clients;
    } while (!stop_);
  }

  void PrintResult(double seconds) const {
    std::vector<double> all;
    for (const auto& part : latencies_ms_) all.insert(all.end(), part.begin(), part.end());
    std::sort(all.begin(), all.end());
    std::printf("{\"rate\": %.3f, \"p99_ms\": %.3f, \"longest_ms\": %.3f, \"errors\": %d}\n",
                static_cast<double>(all.size()) / seconds, all.empty() ? 0 : all[all.size() * 99 / 100],
                all.empty() ? 0 : all.back(), errors_.load());
  }

  const LoadOptions options_;
  const Owned<mongoc_client_pool_t> pool_;
  std::latch connected_;
  std::latch started_{1};
  Clock::time_point start_;
  std::atomic<bool> stop_ = false;
  std::atomic<int> errors_ = 0;
  std::vector<std::vector<double>> latencies_ms_;  // of each client
};

bool ParseNumber(std::string_view text, int least, int* number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
  return error == std::errc() && end == text.data() + text.size() && *number >= least;
}

// The driver warns of each transaction that ends in a conflict.
void LogOnlyErrors(mongoc_log_level_t level, const char* domain, const char* message, void* context) {
  if (level <= MONGOC_LOG_LEVEL_CRITICAL) mongoc_log_default_handler(level, domain, message, context);
}

int UsageError(const char* problem) {
  std::fprintf(stderr, "error: %s\n%s", problem, kUsage);
  return 2;
}

int Main(int argc, char** argv) {
  if (argc != 6) return UsageError("five arguments are needed");
  bson_error_t error;
  const Owned<mongoc_uri_t> uri(mongoc_uri_new_with_error(argv[1], &error), mongoc_uri_destroy);
  if (!uri) return UsageError(error.message);
  if (!kRequests.contains(argv[2])) return UsageError("KIND is unknown");
  LoadOptions options = {.request = kRequests.at(argv[2])};
  if (!ParseNumber(argv[3], 1, &options.clients)) return UsageError("CLIENTS must be a positive integer");
  if (!ParseNumber(argv[4], 1, &options.orders)) return UsageError("ORDERS must be a positive integer");
  if (!ParseNumber(argv[5], 0, &options.rate)) return UsageError("RATE must be 0 or a positive integer");
  mongoc_log_set_handler(LogOnlyErrors, nullptr);
  ShopLoad(uri.get(), options).Run();
  return 0;
}

}  // namespace
}  // namespace terrane::bench

int main(int argc, char** argv) {
  mongoc_init();
  const int code = terrane::bench::Main(argc, argv);
  mongoc_cleanup();
  return code;
}
