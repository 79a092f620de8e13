#include "mongo/catalog/uncommitted.h"

#include "mongo/command.h"

namespace terrane::mongo {

void Creators::Set(const std::string& collection, const std::shared_ptr<proxy::Transaction>& creator) {
  const std::lock_guard lock(mutex_);
  by_collection_[collection] = creator;
  std::erase_if(by_collection_, [](const auto& entry) { return entry.second.expired(); });
}

std::shared_ptr<proxy::Transaction> Creators::Of(const std::string& collection) const {
  std::unique_lock lock(mutex_);
  const auto found = by_collection_.find(collection);
  if (found == by_collection_.end()) return nullptr;
  const std::shared_ptr<proxy::Transaction> creator = found->second.lock();
  lock.unlock();
  return creator != nullptr && creator->IsOpen() ? creator : nullptr;
}

void NoteCreation(const Command& command, bool is_new) {
  Creators& creators = command.shared.creators;
  if (creators.Of(command.collection) == command.transaction) return;
  creators.Set(command.collection, is_new && command.FollowsMongoDb() ? command.transaction : nullptr);
}

Task IsUncommitted(Command& command, const std::string& collection, bool* is_uncommitted) {
  *is_uncommitted = false;
  if (command.shared.creators.Of(collection) == nullptr) co_return absl::OkStatus();
  v1::FindOneRequest request;
  v1::FindOneResponse response;
  request.set_collection(collection);
  const absl::Status status = co_await command.Call(&proxy::DocumentHandlers::FindOne, request, &response);
  // In doubt it is listed, so that no dump misses documents.
  *is_uncommitted = status.ok() && !response.found();
  co_return absl::OkStatus();
}

}  // namespace terrane::mongo
