// A transaction makes a collection at once, because its writes need one. While it is open, the lists of its proxy leave the
// collection out, unless another client has created or filled it too.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "mongo/task.h"
#include "proxy/transaction/transaction.h"

namespace terrane::mongo {

class Command;

// Thread-safe.
class Creators {
 public:
  // Null: the collection is there for all.
  void Set(const std::string& collection, const std::shared_ptr<proxy::Transaction>& creator);
  // Null unless it is still open.
  std::shared_ptr<proxy::Transaction> Of(const std::string& collection) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::weak_ptr<proxy::Transaction>> by_collection_;
};

// The command has made command.collection, or would have made it.
void NoteCreation(const Command& command, bool is_new);
Task IsUncommitted(Command& command, const std::string& collection, bool* is_uncommitted);

}  // namespace terrane::mongo
