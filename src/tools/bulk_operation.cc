#include "tools/bulk_operation.h"

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "document/builder.h"
#include "document/extended_json.h"
#include "document/json/json_tokens.h"
#include "document/json/json_wrappers.h"

namespace terrane::tools {
namespace {

using document::JsonMember;
using document::JsonMode;
using document::JsonTokens;
using TokenKind = document::JsonToken::Kind;

constexpr std::string_view kOperations =
    "insert, insertOne, updateOne, updateMany, replaceOne, deleteOne or deleteMany";

// Reads the parts of one operation.
class OperationReader {
 public:
  OperationReader(std::string_view text, int64_t line, int64_t column)
      : text_(text), line_(line), column_(column), json_(text, line, column) {}

  // `options`: null if the operation may have none.
  absl::StatusOr<v1::BulkOperation> Read(v1::ApplyOperation* options = nullptr) {
    TERRANE_RETURN_IF_ERROR(json_.ReadValue());
    if (json_.tokens()[0].kind != TokenKind::kObject)
      return Error(0, StrCat("expected {\"NAME\": ..} with ", kOperations));
    fields_ = document::MembersOf(json_, 0);
    if (options != nullptr) TERRANE_RETURN_IF_ERROR(TakeOptions(options));
    const std::vector<JsonMember> members = fields_;
    if (members.size() > 1 && options != nullptr)
      return Error(0, StrCat("there are both \"", members[0].name, "\" and \"", members[1].name,
                             "\"; expected only \"collection\", \"mustMatch\" and one of ", kOperations));
    if (members.size() != 1) return Error(0, StrCat("expected one name, which is ", kOperations));
    const JsonMember& one = members[0];
    v1::BulkOperation operation;
    if (one.name == "insert") {
      TERRANE_ASSIGN_OR_RETURN(*operation.mutable_insert(), Document(one, JsonMode::kDocument));
      return operation;
    }
    if (json_.tokens()[one.value].kind != TokenKind::kObject) return Error(one.value, "expected a document");
    TERRANE_RETURN_IF_ERROR(ReadOperation(one, &operation));
    return operation;
  }

 private:
  absl::Status ReadOperation(const JsonMember& one, v1::BulkOperation* to) {
    fields_ = document::MembersOf(json_, one.value);
    owner_ = &one;
    if (one.name == "insertOne") {
      TERRANE_RETURN_IF_ERROR(Take("document", JsonMode::kDocument, to->mutable_insert()));
    } else if (one.name == "updateOne" || one.name == "updateMany") {
      v1::BulkOperation::Update* update = to->mutable_update();
      TERRANE_RETURN_IF_ERROR(Take("filter", JsonMode::kQuery, update->mutable_filter()));
      TERRANE_RETURN_IF_ERROR(TakeUpdate(update->mutable_update()));
      TERRANE_ASSIGN_OR_RETURN(const bool upsert, TakeFlag("upsert"));
      update->set_upsert(upsert);
      update->set_multi(one.name == "updateMany");
    } else if (one.name == "replaceOne") {
      v1::BulkOperation::Replace* replace = to->mutable_replace();
      TERRANE_RETURN_IF_ERROR(Take("filter", JsonMode::kQuery, replace->mutable_filter()));
      TERRANE_RETURN_IF_ERROR(Take("replacement", JsonMode::kDocument, replace->mutable_replacement()));
      TERRANE_ASSIGN_OR_RETURN(const bool upsert, TakeFlag("upsert"));
      replace->set_upsert(upsert);
    } else if (one.name == "deleteOne" || one.name == "deleteMany") {
      TERRANE_RETURN_IF_ERROR(Take("filter", JsonMode::kQuery, to->mutable_remove()->mutable_filter()));
      to->mutable_remove()->set_multi(one.name == "deleteMany");
    } else {
      return Error(one.name_token, StrCat("\"", one.name, "\" is none of ", kOperations));
    }
    if (fields_.empty()) return absl::OkStatus();
    return Error(fields_[0].name_token, StrCat(one.name, " has no option \"", fields_[0].name, "\""));
  }

  absl::Status TakeOptions(v1::ApplyOperation* options) {
    TERRANE_ASSIGN_OR_RETURN(const bool must_match, TakeFlag("mustMatch"));
    options->set_must_match(must_match);
    const std::optional<JsonMember> collection = Find("collection");
    if (!collection) return absl::OkStatus();
    const document::JsonToken& name = json_.tokens()[collection->value];
    if (name.kind != TokenKind::kString)
      return Error(collection->value, "collection must be a text such as \"bank.accounts\"");
    options->set_collection(std::string(json_.TextOf(name)));
    return absl::OkStatus();
  }

  // Removes the field from those that are left.
  std::optional<JsonMember> Find(std::string_view name) {
    const auto found =
        std::find_if(fields_.begin(), fields_.end(), [&](const JsonMember& m) { return m.name == name; });
    if (found == fields_.end()) return std::nullopt;
    const JsonMember member = *found;
    fields_.erase(found);
    return member;
  }

  absl::Status Take(std::string_view name, JsonMode mode, std::string* bson) {
    const std::optional<JsonMember> field = Find(name);
    if (!field) return Error(owner_->name_token, StrCat(owner_->name, " needs \"", name, "\""));
    TERRANE_ASSIGN_OR_RETURN(*bson, Document(*field, mode));
    return absl::OkStatus();
  }

  // Operators or stages. Array filters travel with the operators (document/update/update_request.h).
  absl::Status TakeUpdate(std::string* bson) {
    const auto is_array = [this](const JsonMember& member) {
      return json_.tokens()[member.value].kind == TokenKind::kArray;
    };
    const auto update =
        std::find_if(fields_.begin(), fields_.end(), [](const JsonMember& m) { return m.name == "update"; });
    if (update != fields_.end() && is_array(*update)) {
      TERRANE_ASSIGN_OR_RETURN(const document::Value stages, Array(*Find("update")));
      *bson = std::string(stages.view().AsDocument());
    } else {
      TERRANE_RETURN_IF_ERROR(Take("update", JsonMode::kUpdate, bson));
    }
    const std::optional<JsonMember> filters = Find("arrayFilters");
    if (!filters) return absl::OkStatus();
    if (!is_array(*filters)) return Error(filters->value, "arrayFilters must be an array");
    TERRANE_ASSIGN_OR_RETURN(const document::Value array, Array(*filters));
    document::Builder joined;
    for (const document::Field& field : document::Fields(*bson)) joined.Append(field.name, field.value);
    *bson = joined.Append("arrayFilters", array).Finish();
    return absl::OkStatus();
  }

  absl::StatusOr<document::Value> Array(const JsonMember& member) const {
    const document::JsonToken& array = json_.tokens()[member.value];
    const size_t end = json_.tokens()[array.begin].offset + 1;
    auto value = document::ValueFromJson(text_.substr(array.offset, end - array.offset), JsonMode::kQuery);
    return value.ok() ? std::move(value) : Error(member.value, StrCat(member.name, ": ", MessageOf(value.status())));
  }

  absl::StatusOr<bool> TakeFlag(std::string_view name) {
    const std::optional<JsonMember> field = Find(name);
    if (!field) return false;
    const TokenKind kind = json_.tokens()[field->value].kind;
    if (kind == TokenKind::kTrue || kind == TokenKind::kFalse) return kind == TokenKind::kTrue;
    return Error(field->value, StrCat(name, " must be true or false"));
  }

  // Converts the text of a value.
  absl::StatusOr<std::string> Document(const JsonMember& member, JsonMode mode) const {
    const document::JsonToken& object = json_.tokens()[member.value];
    if (object.kind != TokenKind::kObject) return Error(member.value, StrCat(member.name, " must be a document"));
    const size_t end = json_.tokens()[object.begin].offset + 1;
    const std::string_view before = text_.substr(0, object.offset);
    const auto lines = std::count(before.begin(), before.end(), '\n');
    const auto bytes = static_cast<int64_t>(lines > 0 ? before.size() - before.rfind('\n') : before.size() + 1);
    return document::DocumentFromJson(text_.substr(object.offset, end - object.offset), mode, line_ + lines,
                                      lines > 0 ? bytes : column_ + bytes - 1);
  }

  absl::Status Error(size_t token, std::string_view message) const {
    return json_.ErrorAt(json_.tokens()[token].offset, message);
  }

  const std::string_view text_;
  const int64_t line_, column_;
  JsonTokens json_;
  const JsonMember* owner_ = nullptr;  // the operation
  std::vector<JsonMember> fields_;     // of the operation, which are not read yet
};

}  // namespace

absl::StatusOr<v1::BulkOperation> ReadBulkOperation(std::string_view json, int64_t line, int64_t column) {
  return OperationReader(json, line, column).Read();
}

absl::StatusOr<v1::ApplyOperation> ReadApplyOperation(std::string_view json, int64_t line, int64_t column) {
  v1::ApplyOperation result;
  TERRANE_ASSIGN_OR_RETURN(*result.mutable_operation(), OperationReader(json, line, column).Read(&result));
  return result;
}

}  // namespace terrane::tools
