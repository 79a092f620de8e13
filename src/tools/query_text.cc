#include "tools/query_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "common/base/escaped_output.h"
#include "common/base/strings.h"

namespace terrane::tools {

std::string ShellWord(std::string_view text) {
  const auto is_plain = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_' || c == '.' || c == '-'; };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  return StrCat("'", absl::StrReplaceAll(EscapeControls(text), {{"'", "'\\''"}}), "'");
}

std::string QueryText(const v1::QueryShape& shape) {
  std::string text = StrCat(shape.operation(), " ", shape.collection());
  if (!shape.filter().empty()) StrAppend(&text, " ", shape.filter());
  if (!shape.sort().empty()) StrAppend(&text, " sort ", shape.sort());
  if (!shape.collation().empty()) StrAppend(&text, " collation ", shape.collation());
  return EscapeControls(text);
}

std::string CommandFor(const v1::IndexProposal& proposal) {
  if (!proposal.hidden_index().empty()) {
    return StrCat("terrane index set ", ShellWord(proposal.collection()), " ", ShellWord(proposal.hidden_index()),
                  " --hidden off");
  }
  return StrCat("terrane index create ", ShellWord(proposal.collection()), " ", ShellWord(proposal.key()),
                proposal.sparse() ? " --sparse" : "",
                proposal.collation().empty() ? "" : " --collation " + ShellWord(proposal.collation()));
}

}  // namespace terrane::tools
