// Sends commands as parts of transactions, as a driver would.
#pragma once

#include "absl/strings/str_format.h"
#include "gateway_fixture.h"

namespace terrane::mongo {

class WireTransaction {
 public:
  // Each transaction has a session of its own.
  explicit WireTransaction(WireClient* client) : client_(*client) {
    static int sessions = 0;
    fields_ = absl::StrFormat(
        "'lsid': {'id': {'$binary': {'base64': '%021dA==', 'subType': '04'}}}, 'txnNumber': 1, 'autocommit': false",
        ++sessions);
  }

  // `command` is JSON. The answer is BSON.
  std::string Call(std::string_view command, WireClient* other_proxy = nullptr) {
    command.remove_suffix(1);
    const char* const start = std::exchange(begun_, true) ? "" : ", 'startTransaction': true";
    std::string answer =
        (other_proxy != nullptr ? *other_proxy : client_).Call(StrCat(command, ", ", fields_, start, "}"));
    if (const auto token = FindDirect(answer, "recoveryToken")) token_ = Json(token->AsDocument());
    return answer;
  }
  // "ok", or the code of the error with its label.
  std::string Try(std::string_view command, WireClient* other_proxy = nullptr) {
    const std::string answer = Call(command, other_proxy);
    if (const auto errors = FindDirect(answer, "writeErrors"))
      return StrCat("writeError ", NumberAt(errors->AsDocument(), "0.code"));
    if (NumberAt(answer, "ok") == 1) return "ok";
    const auto labels = FindDirect(answer, "errorLabels");
    return StrCat(NumberAt(answer, "code"),
                  labels ? StrCat(" ", FirstField(labels->AsDocument()).value.AsString()) : "");
  }
  std::string Commit(WireClient* other_proxy = nullptr) {
    return Try(StrCat("{'commitTransaction': 1, '$db': 'admin', 'recoveryToken': ", token_, "}"), other_proxy);
  }

 private:
  WireClient& client_;
  std::string fields_;
  bool begun_ = false;
  std::string token_ = "{}";
};

class DriverTransactionsTest : public GatewayTest {
 protected:
  static constexpr const char* kConflict = "112 TransientTransactionError";
  static constexpr const char* kNoSnapshot = "246 TransientTransactionError";
  static constexpr const char* kAborted = "251 TransientTransactionError";

  WireTransaction Begin() { return WireTransaction(&*client_); }
  static std::string Inserting(std::string_view documents, std::string_view collection = "c") {
    return StrCat("{'insert': '", collection, "', 'documents': [", documents, "]}");
  }
  static std::string Setting(int id, int n) {
    return StrCat("{'update': 'c', 'updates': [{'q': {'_id': ", id, "}, 'u': {'$set': {'n': ", n,
                  "}}, 'upsert': true}]}");
  }
  int64_t Stored(std::string_view filter = "{}") {
    return NumberAt(client_->Call(StrCat("{'count': 'c', 'query': ", filter, "}")), "n");
  }
};

}  // namespace terrane::mongo
