// Requests for the orders of shop_orders.py, through MongoDB's C driver.
#pragma once

#include <mongoc/mongoc.h>

#include <memory>
#include <random>

namespace terrane::bench {

// Owns an object of the C driver.
template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;
// A template argument cannot carry the alignment attribute of the alias bson_t.
using OwnedBson = Owned<_bson_t>;

// Each request picks its orders at random, blocks until the answer, and returns whether it succeeded. Not thread-safe.
class ShopClient {
 public:
  // `client` must outlive the object.
  ShopClient(mongoc_client_t* client, int orders);

  bool Read();           // one order by _id
  bool List();           // the ten orders of a customer, newest first
  bool Range();          // 50 orders from an _id on
  bool Insert();         // an event with 400 bytes of text
  bool Update();         // a field without an index
  bool UpdateIndexed();  // a field with an index
  bool Hot();            // an update of always the same order
  bool Transaction();    // two updates
  bool Mixed();          // a read or an update

  // For unique.py, whose orders and events each have a code of their own.
  bool ReadByCode();
  bool UpdateByCode();
  bool InsertCode();
  bool InsertOrdered() { return InsertBatch(true); }
  bool InsertUnordered() { return InsertBatch(false); }

  const char* error() const { return error_.message; }  // of the request that has just failed

 private:
  int AnyOrder() { return order_ids_(random_); }
  OwnedBson AnyCode();
  OwnedBson EventWithCode();
  bool InsertBatch(bool ordered);
  bool Find(const OwnedBson& filter, const OwnedBson& options);
  bool Increment(int id, const char* field, const bson_t* options = nullptr);

  mongoc_client_t* const client_;
  const Owned<mongoc_collection_t> orders_;
  const Owned<mongoc_collection_t> events_;
  std::mt19937 random_{std::random_device()()};
  std::uniform_int_distribution<int> order_ids_;
  bson_error_t error_{};
};

}  // namespace terrane::bench
