// Names the documents that others than this tool have changed in Terrane. After the switch, these are the application's
// writes. Before it, they were made while an operator had opened a collection, and the rounds undo them.
#pragma once

#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "tools/cutover/mysql/pass.h"

namespace terrane::cutover {

// Not thread-safe.
class ChangeFeed {
 public:
  ChangeFeed(Sides sides, std::string database);

  // This tool has changed the document once.
  void Expect(size_t collection, document::ValueView id);
  // For a stream that begins anew.
  void Forget() { expected_.clear(); }

  // Gives the copier the documents of one page, and then advances the token. An empty token begins now. Returns whether
  // more changes are waiting.
  //   kOutOfRange  Terrane no longer has the changes after the token
  //   kAborted     a collection was dropped or renamed. The token is empty then
  absl::StatusOr<bool> ReadPage(Copier& copier, std::string* token);

 private:
  const Sides sides_;
  const std::string database_;
  std::string pipeline_;
  absl::flat_hash_map<std::string, size_t> collections_;                   // by the name without the database
  absl::flat_hash_map<std::pair<size_t, std::string>, int64_t> expected_;  // by collection and encoded id
};

}  // namespace terrane::cutover
