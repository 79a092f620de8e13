// terrane-bench-growth: the application of doubling.py. See kUsage.
#include <mongoc/mongoc.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace terrane::bench {
namespace {

constexpr const char* kUsage = R"(Usage: terrane-bench-growth URI KIND CLIENTS SECONDS ORDERS PAUSE-MS
Sends requests to shop.orders, and prints their number, errors and 99th percentile as JSON.
  KIND  load: inserts ORDERS of 1 KB in batches of 1,000, and ends earlier when all are there
        read, read-email or update: each takes one of ORDERS; the update changes an indexed field
)";
constexpr int kOrdersOfABatch = 1000;

using Clock = std::chrono::steady_clock;

// A smart pointer would drop the alignment of bson_t.
class Bson {
 public:
  explicit Bson(bson_t* document) : document_(document) {}
  Bson(Bson&& other) noexcept : document_(std::exchange(other.document_, nullptr)) {}
  ~Bson() { bson_destroy(document_); }

  bson_t* get() const { return document_; }

 private:
  bson_t* document_;
};

// Each order follows from its number, so a reader knows the address without having written it.
class Draws {
 public:
  explicit Draws(uint64_t seed) : state_(seed) {}

  int Below(int limit) {
    constexpr uint64_t kMultiplier = 0xd6e8feb86659fd93;
    uint64_t bits = state_ += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 31) * kMultiplier;
    bits = (bits ^ bits >> 32) * kMultiplier;
    return static_cast<int>((bits >> 33) % static_cast<uint64_t>(limit));
  }
  std::string Letters(int count) {
    std::string text(static_cast<size_t>(count), ' ');
    for (char& letter : text) letter = static_cast<char>('a' + Below(26));
    return text;
  }
  // One of the first `among` words of a vocabulary of 5,000.
  const std::string& Word(int among = 5000) {
    static const std::vector<std::string> vocabulary = [] {
      std::vector<std::string> words;
      for (Draws draws(1); words.size() < 5000;) words.push_back(draws.Letters(3 + draws.Below(7)));
      return words;
    }();
    return vocabulary[static_cast<size_t>(Below(among))];
  }

 private:
  uint64_t state_;
};

std::string EmailOf(int order) {
  return Draws(static_cast<uint64_t>(order)).Letters(20);
}

Bson MakeOrder(int number) {
  Draws draws(~static_cast<uint64_t>(number));
  std::string note;
  for (int i = 0; i < 110; ++i) note.append(draws.Word()).push_back(' ');
  const int progress = draws.Below(100);
  Bson order(bson_new());
  BSON_APPEND_INT32(order.get(), "_id", number);
  BSON_APPEND_INT32(order.get(), "customer", draws.Below(20'000));
  BSON_APPEND_DATE_TIME(order.get(), "created", int64_t{60'000} * number);
  BSON_APPEND_UTF8(order.get(), "status", progress < 70 ? "done" : progress < 90 ? "sent" : "paid");
  BSON_APPEND_INT32(order.get(), "total", draws.Below(100'000));
  BSON_APPEND_INT32(order.get(), "views", 0);
  const std::string email = EmailOf(number);
  BSON_APPEND_UTF8(order.get(), "email", email.c_str());
  const Bson items(bson_new());
  for (const char* place : {"0", "1"}) {
    const Bson item(bson_new());
    BSON_APPEND_INT32(item.get(), "sku", draws.Below(20'000));
    BSON_APPEND_INT32(item.get(), "qty", draws.Below(5));
    bson_append_utf8(item.get(), "name", -1, draws.Word().c_str(), -1);
    BSON_APPEND_DOCUMENT(items.get(), place, item.get());
  }
  BSON_APPEND_ARRAY(order.get(), "items", items.get());
  bson_append_utf8(order.get(), "city", -1, draws.Word(300).c_str(), -1);
  BSON_APPEND_UTF8(order.get(), "note", note.c_str());
  return order;
}

bool InsertBatch(mongoc_collection_t* orders, int first, bson_error_t* error) {
  const Bson options(BCON_NEW("ordered", BCON_BOOL(false)));
  const std::unique_ptr<mongoc_bulk_operation_t, decltype(&mongoc_bulk_operation_destroy)> bulk(
      mongoc_collection_create_bulk_operation_with_opts(orders, options.get()), mongoc_bulk_operation_destroy);
  for (int i = 0; i < kOrdersOfABatch; ++i) {
    if (!mongoc_bulk_operation_insert_with_opts(bulk.get(), MakeOrder(first + i).get(), nullptr, error)) return false;
  }
  return mongoc_bulk_operation_execute(bulk.get(), nullptr, error) != 0;
}

bool Request(mongoc_collection_t* orders, std::string_view kind, int number, bson_error_t* error) {
  const std::string email = EmailOf(number);
  const Bson filter(kind == "read-email" ? BCON_NEW("email", BCON_UTF8(email.c_str()))
                                         : BCON_NEW("_id", BCON_INT32(number)));
  if (kind == "update") {
    const Bson update(BCON_NEW("$inc", "{", "total", BCON_INT32(1), "}"));
    return mongoc_collection_update_one(orders, filter.get(), update.get(), nullptr, nullptr, error);
  }
  const Bson options(BCON_NEW("limit", BCON_INT32(1), "singleBatch", BCON_BOOL(true)));
  const std::unique_ptr<mongoc_cursor_t, decltype(&mongoc_cursor_destroy)> cursor(
      mongoc_collection_find_with_opts(orders, filter.get(), options.get(), nullptr), mongoc_cursor_destroy);
  const bson_t* found = nullptr;
  const bool has_found = mongoc_cursor_next(cursor.get(), &found);
  if (!has_found && !mongoc_cursor_error(cursor.get(), error)) bson_set_error(error, 0, 0, "an order is missing");
  return has_found;
}

struct Options {
  std::string_view kind;
  int clients = 0;
  int seconds = 0;
  int orders = 0;
  int pause_ms = 0;
};

class Load {
 public:
  Load(const mongoc_uri_t* uri, const Options& options)
      : options_(options), pool_(mongoc_client_pool_new(uri), mongoc_client_pool_destroy) {}

  void Run() {
    std::vector<std::vector<double>> of_clients(static_cast<size_t>(options_.clients));
    std::vector<std::thread> threads;
    threads.reserve(of_clients.size());
    for (std::vector<double>& latencies : of_clients) threads.emplace_back([&] { latencies = RunClient(); });
    for (std::thread& thread : threads) thread.join();
    std::vector<double> all;
    for (const std::vector<double>& latencies : of_clients) all.insert(all.end(), latencies.begin(), latencies.end());
    std::ranges::sort(all);
    std::printf("{\"requests\": %zu, \"errors\": %d, \"p99_ms\": %.2f}\n", all.size(), errors_.load(),
                all.empty() ? 0 : all[all.size() * 99 / 100]);
  }

 private:
  // Returns the latencies in milliseconds.
  std::vector<double> RunClient() {
    mongoc_client_t* const client = mongoc_client_pool_pop(pool_.get());
    mongoc_collection_t* const orders = mongoc_client_get_collection(client, "shop", "orders");
    bson_error_t error{};
    // It connects, so that no latency includes that.
    mongoc_client_command_simple(client, "admin", Bson(BCON_NEW("ping", BCON_INT32(1))).get(), nullptr, nullptr,
                                 &error);
    Draws draws(std::random_device{}());
    std::vector<double> latencies;
    const Clock::time_point end = Clock::now() + std::chrono::seconds(options_.seconds);
    for (Clock::time_point began = Clock::now(); began < end; began = Clock::now()) {
      const bool loads = options_.kind == "load";
      const int number = loads ? next_order_.fetch_add(kOrdersOfABatch) : draws.Below(options_.orders);
      if (number >= options_.orders) break;
      const bool has_worked =
          loads ? InsertBatch(orders, number, &error) : Request(orders, options_.kind, number, &error);
      if (!has_worked && errors_++ == 0) (void)std::fprintf(stderr, "%s\n", error.message);
      latencies.push_back(std::chrono::duration<double, std::milli>(Clock::now() - began).count());
      std::this_thread::sleep_for(std::chrono::milliseconds(options_.pause_ms));
    }
    mongoc_collection_destroy(orders);
    mongoc_client_pool_push(pool_.get(), client);
    return latencies;
  }

  const Options options_;
  const std::unique_ptr<mongoc_client_pool_t, decltype(&mongoc_client_pool_destroy)> pool_;
  std::atomic<int> next_order_{0};
  std::atomic<int> errors_{0};
};

bool ReadNumber(std::string_view text, int least, int* number) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), *number);
  return error == std::errc() && end == text.end() && *number >= least;
}

int Main(const std::vector<const char*>& words) {
  Options options{.kind = words.size() == 7 ? words[2] : ""};
  const bool is_known =
      options.kind == "load" || options.kind == "read" || options.kind == "read-email" || options.kind == "update";
  mongoc_init();
  const std::unique_ptr<mongoc_uri_t, decltype(&mongoc_uri_destroy)> uri(is_known ? mongoc_uri_new(words[1]) : nullptr,
                                                                         mongoc_uri_destroy);
  if (uri == nullptr || !ReadNumber(words[3], 1, &options.clients) || !ReadNumber(words[4], 1, &options.seconds) ||
      !ReadNumber(words[5], 1, &options.orders) || !ReadNumber(words[6], 0, &options.pause_ms)) {
    (void)std::fputs(kUsage, stderr);
    return 2;
  }
  Load(uri.get(), options).Run();
  return 0;
}

}  // namespace
}  // namespace terrane::bench

int main(int argc, char** argv) {
  return terrane::bench::Main({argv, argv + argc});
}
