// The statements of simulated transactions, as requests of the API.
//
// Transactions have documents of their own, in groups that no split divides. Each group has two lists and two accounts:
//   {_id: "b0", values: [1, 4, 2]}   {_id: "b1", values: [3]}   {_id: "b2", balance: -1}   {_id: "b3", balance: 1}
// None exists at first. So the balances of all groups always add up to 0.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "terrane/v1/transactions.pb.h"

namespace terrane::simulation {

inline constexpr std::string_view kDocumentGroups = "bfk";
inline bool IsAccount(std::string_view name) {
  return name[1] >= '2';
}

// The values of a list, or an account's balance. Empty: there is no such document.
using Content = std::vector<int64_t>;
using Contents = std::map<std::string, Content>;  // by _id
Content ContentOf(std::string_view document);

struct Statement {
  enum class Kind {
    kGet,
    kScanGroup,
    kScanAll,
    kFindLists,  // this one and the next two can use an index
    kFindAccounts,
    kCountAccounts,
    kAppend,
    kAdd,      // with $inc; adding 0 counts as a write too
    kRewrite,  // adds to the balance that it has read, by an insert, a replacement or a deletion
  };
  Kind kind = Kind::kGet;
  std::string name;        // of the document, or one of the group
  int64_t value = 0;       // appended, added or counted
  bool other_way = false;  // a search sorts backward; a write is a bulk
  Contents seen;  // what a read has returned, also about documents that it has not found; what kRewrite relies on

  bool writes() const { return kind >= Kind::kAppend; }
  // The documents that a read returns if they exist.
  std::vector<std::string> Covered() const;
  // What a write makes of its document.
  Content Change(Content before) const;

  v1::StatementRequest ToRequest() const;
  v1::BulkOperation ToOperation() const;  // of a write
  // Notes what a read has returned. False: a document came twice, or does not match.
  bool TakeAnswer(const v1::StatementResponse& response);
};

}  // namespace terrane::simulation
