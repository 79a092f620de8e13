// The documents of the simulated clients: lists, to which all clients append, and registers with one writer each.
//   {_id: "b", values: [1, 4, 2]}     {_id: "a", version: 7}
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace terrane::simulation {

// The collection's shard key, {_id: 1}.
std::string ShardKeySpec();

// The encoded shard key of the document with this _id, which is also its encoded _id; and back.
std::string KeyOf(std::string_view name);
std::string NameOf(std::string_view key);
std::string KeyOfDocument(std::string_view document);
// Transactions have other documents in the same collection (system_statement.h).
inline bool IsOfTransactions(std::string_view name) {
  return name.size() == 2;
}

// BSON.
std::string FilterOf(std::string_view name);
std::string FilterOfField(std::string_view field);  // of documents that have this field
std::string RegisterOf(std::string_view name, uint64_t version);
std::string AppendOf(uint64_t value);        // an update of a list
std::string SetVersionOf(uint64_t version);  // an update of a register

// What a list contains, or a register's version.
std::vector<uint64_t> ValuesOf(std::string_view document);

}  // namespace terrane::simulation
