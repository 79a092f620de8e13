// Makes up orders, and sends one kind of request for them from many threads. load_generator.py runs it; see kUsage.
#include <mongoc/mongoc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <latch>
#include <map>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "../mongodb/shop_client.h"

namespace terrane::bench::scale {
namespace {

constexpr const char* kUsage = R"(Usage: load URI COLLECTION KIND CLIENTS REQUESTS ORDERS WORDS KEY-BYTES PAUSE-MS
Prints "ready", sends REQUESTS requests or until standard input ends, and prints counts and latencies as JSON.
  KIND       insert, bulk, read, read-email, update, update-email, update-indexed, mixed or aggregate
  ORDERS     how many the collection has; inserts begin at this _id
  WORDS      in the note of an order
  KEY-BYTES  length of its email
  PAUSE-MS   of a client after each request
)";
constexpr int kBulkOrders = 1000;

using Clock = std::chrono::steady_clock;

struct Options {
  const char* collection = nullptr;
  int clients = 0;
  int requests = 0;
  int orders = 0;
  int words = 0;
  int key_bytes = 0;
  int pause_ms = 0;
};

OwnedBson Own(bson_t* document) {
  return {document, bson_destroy};
}

// Costs nothing to seed, so each order can follow from its _id alone.
class Random {
 public:
  explicit Random(uint64_t seed) : state_(seed) {}

  int Below(int limit) {
    uint64_t bits = state_ += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 31) * 0xd6e8feb86659fd93;
    bits = (bits ^ bits >> 32) * 0xd6e8feb86659fd93;
    return static_cast<int>(bits >> 33) % limit;
  }

  std::string Letters(int count) {
    std::string text(count, ' ');
    for (char& letter : text) letter = static_cast<char>('a' + Below(26));
    return text;
  }

 private:
  uint64_t state_;
};

// The orders are the same in every run. Thread-safe.
class Orders {
 public:
  explicit Orders(const Options& options) : options_(options), next_id_(options.orders) {
    Random random(1);
    for (std::string& word : words_) word = random.Letters(3 + random.Below(7));
  }

  std::string Email(int id) const { return Random(id).Letters(options_.key_bytes); }
  int64_t made_bytes() const { return made_bytes_; }

  std::vector<OwnedBson> MakeNext(int count) {
    const int first = next_id_.fetch_add(count);
    std::vector<OwnedBson> orders;
    orders.reserve(count);
    for (int id = first; id < first + count; ++id) {
      orders.push_back(Make(id));
      made_bytes_ += orders.back()->len;
    }
    return orders;
  }

 private:
  static constexpr int kWords = 5000;

  OwnedBson MakeItem(Random& random) const {
    const int sku = random.Below(20'000);
    const int quantity = random.Below(5);
    const std::string& name = words_[random.Below(kWords)];
    return Own(BCON_NEW("sku", BCON_INT32(sku), "qty", BCON_INT32(quantity), "name", BCON_UTF8(name.c_str())));
  }

  OwnedBson Make(int id) const {
    Random random(~static_cast<uint64_t>(id));
    std::string note;
    for (int i = 0; i < options_.words; ++i) note.append(words_[random.Below(kWords)]).push_back(' ');
    const int percentile = random.Below(100);
    const char* const status = percentile < 70 ? "done" : percentile < 90 ? "sent" : "paid";
    const int customer = random.Below(20'000);
    const int total = random.Below(100'000);
    const int64_t created_ms = int64_t{60'000} * id;
    const std::string email = Email(id);
    const std::string& city = words_[random.Below(300)];
    const OwnedBson first = MakeItem(random);
    const OwnedBson second = MakeItem(random);
    return Own(BCON_NEW("_id", BCON_INT32(id), "customer", BCON_INT32(customer), "created", BCON_DATE_TIME(created_ms),
                        "status", BCON_UTF8(status), "total", BCON_INT32(total), "views", BCON_INT32(0), "email",
                        BCON_UTF8(email.c_str()), "items", "[", BCON_DOCUMENT(first.get()), BCON_DOCUMENT(second.get()),
                        "]", "city", BCON_UTF8(city.c_str()), "note", BCON_UTF8(note.c_str())));
  }

  const Options options_;
  std::array<std::string, kWords> words_;
  std::atomic<int> next_id_;
  std::atomic<int64_t> made_bytes_ = 0;
};

// Each request picks its order at random, blocks until the answer, and returns whether it succeeded.
class Client {
 public:
  Client(mongoc_client_t* connection, const Options& options, Orders* orders)
      : collection_(mongoc_client_get_collection(connection, "shop", options.collection), mongoc_collection_destroy),
        known_orders_(std::max(options.orders, 1)),
        orders_(*orders) {
    // Connects. If that fails, the requests tell why.
    mongoc_client_command_simple(connection, "admin", Own(BCON_NEW("ping", BCON_INT32(1))).get(), nullptr, nullptr,
                                 &error_);
  }

  bool Insert() { return InsertNext(1); }
  bool Bulk() { return InsertNext(kBulkOrders); }
  bool Read() { return Find(ById()); }
  bool ReadByEmail() { return Find(ByEmail()); }
  bool Update() { return Increment(ById(), "views"); }
  bool UpdateByEmail() { return Increment(ByEmail(), "views"); }
  bool UpdateIndexed() { return Increment(ById(), "total"); }
  bool Mixed() { return random_.Below(2) == 0 ? Read() : Update(); }

  bool Aggregate() {
    const OwnedBson pipeline = Own(BCON_NEW("pipeline", "[", "{", "$unwind", "$items", "}", "{", "$group", "{", "_id",
                                            "$city", "n", "{", "$sum", "$items.qty", "}", "}", "}", "]"));
    return ReadAll(mongoc_collection_aggregate(collection_.get(), MONGOC_QUERY_NONE, pipeline.get(), nullptr, nullptr));
  }

  const char* error() const { return error_.message; }

 private:
  OwnedBson ById() {
    const int id = random_.Below(known_orders_);
    return Own(BCON_NEW("_id", BCON_INT32(id)));
  }

  OwnedBson ByEmail() {
    const std::string email = orders_.Email(random_.Below(known_orders_));
    return Own(BCON_NEW("email", BCON_UTF8(email.c_str())));
  }

  bool InsertNext(int count) {
    const std::vector<OwnedBson> orders = orders_.MakeNext(count);
    std::vector<const _bson_t*> pointers;
    pointers.reserve(orders.size());
    for (const OwnedBson& order : orders) pointers.push_back(order.get());
    const OwnedBson options = Own(BCON_NEW("ordered", BCON_BOOL(count == 1)));
    return mongoc_collection_insert_many(collection_.get(), pointers.data(), pointers.size(), options.get(), nullptr,
                                         &error_);
  }

  bool Increment(const OwnedBson& filter, const char* field) {
    const OwnedBson update = Own(BCON_NEW("$inc", "{", field, BCON_INT32(1), "}"));
    return mongoc_collection_update_one(collection_.get(), filter.get(), update.get(), nullptr, nullptr, &error_);
  }

  bool Find(const OwnedBson& filter) {
    const OwnedBson options = Own(BCON_NEW("limit", BCON_INT32(1), "singleBatch", BCON_BOOL(true)));
    return ReadAll(mongoc_collection_find_with_opts(collection_.get(), filter.get(), options.get(), nullptr));
  }

  bool ReadAll(mongoc_cursor_t* opened) {
    const Owned<mongoc_cursor_t> cursor(opened, mongoc_cursor_destroy);
    bool found = false;
    for (const bson_t* document = nullptr; mongoc_cursor_next(cursor.get(), &document);) found = true;
    if (mongoc_cursor_error(cursor.get(), &error_)) return false;
    if (!found) bson_set_error(&error_, 0, 0, "found no order");
    return found;
  }

  const Owned<mongoc_collection_t> collection_;
  const int known_orders_;
  Orders& orders_;
  Random random_{std::random_device()()};
  bson_error_t error_{};
};

using Request = bool (Client::*)();

const std::map<std::string_view, Request> kRequests = {
    {"insert", &Client::Insert},
    {"bulk", &Client::Bulk},
    {"read", &Client::Read},
    {"read-email", &Client::ReadByEmail},
    {"update", &Client::Update},
    {"update-email", &Client::UpdateByEmail},
    {"update-indexed", &Client::UpdateIndexed},
    {"mixed", &Client::Mixed},
    {"aggregate", &Client::Aggregate},
};

std::atomic<bool> input_has_ended = false;

void AwaitEndOfInput() {
  for (char ignored = 0; read(STDIN_FILENO, &ignored, 1) > 0;) {
  }
  input_has_ended = true;
}

class Load {
 public:
  Load(const mongoc_uri_t* uri, Request request, const Options& options)
      : options_(options),
        request_(request),
        pool_(mongoc_client_pool_new(uri), mongoc_client_pool_destroy),
        orders_(options),
        connected_(options.clients),
        latencies_ms_(options.clients) {
    mongoc_client_pool_max_size(pool_.get(), options.clients);
  }

  void Run() {
    std::vector<std::thread> threads;
    threads.reserve(latencies_ms_.size());
    for (std::vector<double>& latencies : latencies_ms_) {
      threads.emplace_back([this, &latencies] {
        mongoc_client_t* const connection = mongoc_client_pool_pop(pool_.get());
        RunClient(connection, &latencies);
        mongoc_client_pool_push(pool_.get(), connection);
      });
    }
    connected_.wait();
    start_ = Clock::now();
    started_.count_down();
    std::puts("ready");
    std::fflush(stdout);
    for (std::thread& thread : threads) thread.join();
    PrintResult(Seconds());
  }

 private:
  double Seconds() const { return std::chrono::duration<double>(Clock::now() - start_).count(); }

  void RunClient(mongoc_client_t* connection, std::vector<double>* latencies_ms) {
    Client client(connection, options_, &orders_);
    connected_.count_down();
    started_.wait();
    while (!input_has_ended && begun_++ < options_.requests) {
      const double began = Seconds();
      if (!(client.*request_)() && errors_++ == 0) std::fprintf(stderr, "a request failed: %s\n", client.error());
      latencies_ms->push_back(1000 * (Seconds() - began));
      std::this_thread::sleep_for(std::chrono::milliseconds(options_.pause_ms));
    }
  }

  void PrintResult(double seconds) const {
    std::vector<double> all;
    for (const std::vector<double>& part : latencies_ms_) all.insert(all.end(), part.begin(), part.end());
    std::sort(all.begin(), all.end());
    const auto percentile = [&](size_t percent) { return all.empty() ? 0 : all[all.size() * percent / 100]; };
    std::printf(
        "{\"requests\": %zu, \"errors\": %d, \"seconds\": %.6f, \"p50_ms\": %.3f, \"p99_ms\": %.3f, "
        "\"inserted_bytes\": %" PRId64 "}\n",
        all.size(), errors_.load(), seconds, percentile(50), percentile(99), orders_.made_bytes());
  }

  const Options options_;
  const Request request_;
  const Owned<mongoc_client_pool_t> pool_;
  Orders orders_;
  std::latch connected_;
  std::latch started_{1};
  Clock::time_point start_;
  std::atomic<int64_t> begun_ = 0;
  std::atomic<int> errors_ = 0;
  std::vector<std::vector<double>> latencies_ms_;  // of each client
};

bool ParseCount(std::string_view text, int* count) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *count);
  return error == std::errc() && end == text.data() + text.size() && *count >= 0;
}

int UsageError(const char* problem) {
  std::fprintf(stderr, "error: %s\n%s", problem, kUsage);
  return 2;
}

int Main(int argc, char** argv) {
  if (argc != 10) return UsageError("nine arguments are needed");
  bson_error_t error;
  const Owned<mongoc_uri_t> uri(mongoc_uri_new_with_error(argv[1], &error), mongoc_uri_destroy);
  if (!uri) return UsageError(error.message);
  if (!kRequests.contains(argv[3])) return UsageError("KIND is unknown");
  Options options = {.collection = argv[2]};
  char** argument = &argv[4];
  for (int* const count :
       {&options.clients, &options.requests, &options.orders, &options.words, &options.key_bytes, &options.pause_ms}) {
    if (!ParseCount(*argument++, count)) return UsageError("the last six arguments must be 0 or positive integers");
  }
  if (options.clients == 0) return UsageError("CLIENTS must not be 0");
  std::thread(AwaitEndOfInput).detach();
  Load(uri.get(), kRequests.at(argv[3]), options).Run();
  return 0;
}

}  // namespace
}  // namespace terrane::bench::scale

int main(int argc, char** argv) {
  mongoc_init();
  const int code = terrane::bench::scale::Main(argc, argv);
  mongoc_cleanup();
  return code;
}
