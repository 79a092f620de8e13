// The SELECT statements that read the rows of documents. The parent's table has the alias p, an embedded one c. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/relational/shape.h"

namespace terrane::relational {

// Conditions. The server compares by its collations, so a row with `Bob` also matches the key `bob`.
std::string HasOneOf(const std::vector<Member>& members, std::string_view alias, const std::vector<Key>& keys);
// The first parents after this key, in the server's order.
std::string NextByKey(const Shape& shape, const std::optional<Key>& after, size_t limit);

// The rows have a cell for each column. Without `dropped`, those that no document needs are NULL.
std::string SelectParents(const Shape& shape, bool dropped, std::string_view condition);
// Each row has the cells of its own table, and then the key of its parent.
std::string SelectEmbedded(const Shape& shape, const Embedding& embedding, bool dropped, std::string_view condition);
// The keys of parents. With an embedding, the condition may name its table too.
std::string SelectKeys(const Shape& shape, const Embedding* embedding, std::string_view condition);

}  // namespace terrane::relational
