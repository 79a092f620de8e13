#include "shop_client.h"

#include <string>
#include <vector>

namespace terrane::bench {
namespace {

OwnedBson Own(bson_t* document) {
  return {document, bson_destroy};
}

const char* DatabaseOf(const mongoc_client_t* client) {
  const char* const named = mongoc_uri_get_database(mongoc_client_get_uri(client));
  return named != nullptr ? named : "shop";
}

}  // namespace

ShopClient::ShopClient(mongoc_client_t* client, int orders)
    : client_(client),
      orders_(mongoc_client_get_collection(client, DatabaseOf(client), "orders"), mongoc_collection_destroy),
      events_(mongoc_client_get_collection(client, DatabaseOf(client), "events"), mongoc_collection_destroy),
      order_ids_(0, orders - 1) {}

bool ShopClient::Read() {
  return Find(Own(BCON_NEW("_id", BCON_INT32(AnyOrder()))),
              Own(BCON_NEW("limit", BCON_INT32(1), "singleBatch", BCON_BOOL(true))));
}

bool ShopClient::List() {
  return Find(Own(BCON_NEW("customer", BCON_INT32(AnyOrder() / 10))),
              Own(BCON_NEW("sort", "{", "created", BCON_INT32(-1), "}", "limit", BCON_INT32(10))));
}

bool ShopClient::Range() {
  return Find(Own(BCON_NEW("_id", "{", "$gte", BCON_INT32(AnyOrder()), "}")),
              Own(BCON_NEW("sort", "{", "_id", BCON_INT32(1), "}", "limit", BCON_INT32(50))));
}

bool ShopClient::Insert() {
  const std::string text(400, 'x');
  const auto event = Own(BCON_NEW("user", BCON_INT32(AnyOrder()), "text", BCON_UTF8(text.c_str())));
  return mongoc_collection_insert_one(events_.get(), event.get(), nullptr, nullptr, &error_);
}

bool ShopClient::Update() {
  return Increment(AnyOrder(), "views");
}

bool ShopClient::UpdateIndexed() {
  return Increment(AnyOrder(), "total");
}

bool ShopClient::Hot() {
  return Increment(0, "views");
}

bool ShopClient::Transaction() {
  constexpr int kTries = 50;  // each picks other orders, so conflicts do not repeat
  const auto body = [](mongoc_client_session_t* session, void* context, bson_t**, bson_error_t* error) {
    auto& self = *static_cast<ShopClient*>(context);
    const auto options = Own(bson_new());
    bson_t* const with_session = options.get();  // a template argument loses the alignment of the type
    return mongoc_client_session_append(session, with_session, error) &&
           self.Increment(self.AnyOrder(), "views", options.get()) &&
           self.Increment(self.AnyOrder(), "views", options.get());
  };
  const Owned<mongoc_client_session_t> session(mongoc_client_start_session(client_, nullptr, &error_),
                                               mongoc_client_session_destroy);
  for (int i = 0; session && i < kTries; ++i) {
    if (mongoc_client_session_with_transaction(session.get(), body, nullptr, this, nullptr, &error_)) return true;
  }
  return false;
}

bool ShopClient::Mixed() {
  return random_() % 2 == 0 ? Read() : Update();
}

bool ShopClient::ReadByCode() {
  return Find(AnyCode(), Own(BCON_NEW("limit", BCON_INT32(1), "singleBatch", BCON_BOOL(true))));
}

bool ShopClient::UpdateByCode() {
  const auto update = Own(BCON_NEW("$inc", "{", "views", BCON_INT32(1), "}"));
  return mongoc_collection_update_one(orders_.get(), AnyCode().get(), update.get(), nullptr, nullptr, &error_);
}

bool ShopClient::InsertCode() {
  return mongoc_collection_insert_one(events_.get(), EventWithCode().get(), nullptr, nullptr, &error_);
}

OwnedBson ShopClient::AnyCode() {
  const std::string code = "code-" + std::to_string(AnyOrder());
  return Own(BCON_NEW("code", BCON_UTF8(code.c_str())));
}

OwnedBson ShopClient::EventWithCode() {
  const std::string code = std::to_string(std::uniform_int_distribution<uint64_t>()(random_));
  const std::string text(400, 'x');
  return Own(BCON_NEW("code", BCON_UTF8(code.c_str()), "text", BCON_UTF8(text.c_str())));
}

bool ShopClient::InsertBatch(bool ordered) {
  constexpr int kBatch = 100;
  std::vector<OwnedBson> events;
  events.reserve(kBatch);
  const bson_t* batch[kBatch];
  for (const bson_t*& event : batch) event = events.emplace_back(EventWithCode()).get();
  const auto options = Own(BCON_NEW("ordered", BCON_BOOL(ordered)));
  return mongoc_collection_insert_many(events_.get(), batch, kBatch, options.get(), nullptr, &error_);
}

bool ShopClient::Find(const OwnedBson& filter, const OwnedBson& options) {
  const Owned<mongoc_cursor_t> cursor(
      mongoc_collection_find_with_opts(orders_.get(), filter.get(), options.get(), nullptr), mongoc_cursor_destroy);
  bool found = false;
  for (const bson_t* document = nullptr; mongoc_cursor_next(cursor.get(), &document);) found = true;
  if (mongoc_cursor_error(cursor.get(), &error_)) return false;
  if (!found) bson_set_error(&error_, 0, 0, "found no order");
  return found;
}

bool ShopClient::Increment(int id, const char* field, const bson_t* options) {
  const auto filter = Own(BCON_NEW("_id", BCON_INT32(id)));
  const auto update = Own(BCON_NEW("$inc", "{", field, BCON_INT32(1), "}"));
  return mongoc_collection_update_one(orders_.get(), filter.get(), update.get(), options, nullptr, &error_);
}

}  // namespace terrane::bench
