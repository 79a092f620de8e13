#include "simulation/system_statement.h"

#include "document/builder.h"
#include "simulation/system_documents.h"
#include "simulation/system_operation.h"

namespace terrane::simulation {
namespace {

using document::Builder;
using Kind = Statement::Kind;

std::string FilterOfRead(const Statement& read) {
  if (read.kind == Kind::kGet) return FilterOf(read.name);
  if (read.kind == Kind::kScanAll) return "";
  if (read.kind == Kind::kFindLists) return FilterOfField("values");
  if (read.kind != Kind::kScanGroup) return Builder().Append("balance", Builder().Append("$gt", -1'000'000)).Finish();
  const std::string group = read.name.substr(0, 1);
  return Builder().Append("_id", Builder().Append("$gte", group + "0").Append("$lte", group + "9")).Finish();
}

template <typename Request>
Request* Address(Request* request, const std::string& filter = "") {
  request->set_collection(kCollection);
  if constexpr (requires { request->filter(); }) request->set_filter(filter);
  return request;
}

void SetSingleWrite(const v1::BulkOperation& write, v1::StatementRequest* request) {
  if (write.has_update()) {
    Address(request->mutable_update(), write.update().filter())->set_update(write.update().update());
    request->mutable_update()->set_upsert(true);
  } else if (write.has_replace()) {
    Address(request->mutable_replace(), write.replace().filter())->set_replacement(write.replace().replacement());
  } else if (write.has_remove()) {
    Address(request->mutable_remove(), write.remove().filter());
  } else {
    Address(request->mutable_insert())->add_documents(write.insert());
  }
}

}  // namespace

Content ContentOf(std::string_view document) {
  if (document.empty()) return {};
  if (const auto balance = document::FindDirect(document, "balance")) return {balance->AsInt64()};
  const std::vector<uint64_t> values = ValuesOf(document);
  return {values.begin(), values.end()};
}

std::vector<std::string> Statement::Covered() const {
  if (kind == Kind::kGet) return {name};
  std::vector<std::string> names;
  for (const char group : kDocumentGroups) {
    if (kind == Kind::kScanGroup && group != name[0]) continue;
    for (const char digit : {'0', '1', '2', '3'}) {
      const std::string one = {group, digit};
      const bool scans = kind == Kind::kScanGroup || kind == Kind::kScanAll;
      if (scans || IsAccount(one) != (kind == Kind::kFindLists)) names.push_back(one);
    }
  }
  return names;
}

Content Statement::Change(Content before) const {
  if (kind == Kind::kAppend) {
    before.push_back(value);
    return before;
  }
  if (before.empty()) return {value};
  if (kind == Kind::kRewrite && before[0] + value == 0) return {};
  return {before[0] + value};
}

v1::BulkOperation Statement::ToOperation() const {
  v1::BulkOperation operation;
  if (kind != Kind::kRewrite) {
    v1::BulkOperation::Update* update = operation.mutable_update();
    update->set_filter(FilterOf(name));
    update->set_update(kind == Kind::kAppend ? AppendOf(static_cast<uint64_t>(value))
                                             : Builder().Append("$inc", Builder().Append("balance", value)).Finish());
    update->set_upsert(true);
    return operation;
  }
  const Content after = Change(seen.at(name));
  if (after.empty()) {
    operation.mutable_remove()->set_filter(FilterOf(name));
  } else if (seen.at(name).empty()) {
    operation.set_insert(Builder().Append("_id", name).Append("balance", after[0]).Finish());
  } else {
    operation.mutable_replace()->set_filter(FilterOf(name));
    operation.mutable_replace()->set_replacement(Builder().Append("balance", after[0]).Finish());
  }
  return operation;
}

v1::StatementRequest Statement::ToRequest() const {
  v1::StatementRequest request;
  if (writes() && other_way) {
    *Address(request.mutable_bulk_write())->add_operations() = ToOperation();
  } else if (writes()) {
    SetSingleWrite(ToOperation(), &request);
  } else if (kind == Kind::kGet) {
    Address(request.mutable_find_one(), FilterOfRead(*this));
  } else if (kind == Kind::kCountAccounts) {
    Address(request.mutable_count(), FilterOfRead(*this));
  } else {
    v1::FindRequest* find = Address(request.mutable_find(), FilterOfRead(*this));
    if (other_way) find->set_sort(Builder().Append(kind == Kind::kFindAccounts ? "balance" : "_id", -1).Finish());
  }
  return request;
}

bool Statement::TakeAnswer(const v1::StatementResponse& response) {
  if (kind == Kind::kCountAccounts) value = response.count().count();
  if (kind == Kind::kCountAccounts || writes()) return true;
  for (const std::string& covered : Covered()) seen[covered] = {};
  if (kind == Kind::kGet) seen[name] = ContentOf(response.find_one().document());
  for (const std::string& document : response.find().documents()) {
    const std::string found = NameOf(KeyOfDocument(document));
    if (!IsOfTransactions(found)) continue;
    if (!seen.contains(found) || !seen[found].empty()) return false;
    seen[found] = ContentOf(document);
  }
  return true;
}

}  // namespace terrane::simulation
