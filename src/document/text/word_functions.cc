#include "document/text/word_functions.h"

namespace terrane::text {
namespace {

template <typename Function>
void TakeIfFound(void* found, Function** function) {
  if (found != nullptr) *function = reinterpret_cast<Function*>(found);
}

WordFunctions OldWordFunctions() {
  const auto in_icu = [](const char* name) { return document::FindInIcu(document::Libraries::kOld, name); };
  WordFunctions old;
  TakeIfFound(in_icu("u_getUnicodeVersion"), &old.unicode_version);
  TakeIfFound(in_icu("u_isalnum"), &old.is_alphanumeric);
  TakeIfFound(in_icu("u_hasBinaryProperty"), &old.has_property);
  TakeIfFound(in_icu("u_foldCase"), &old.fold_case);
  TakeIfFound(in_icu("unorm2_getNFCInstance"), &old.composer);
  TakeIfFound(in_icu("unorm2_getDecomposition"), &old.decompose);
  TakeIfFound(in_icu("unorm2_normalize"), &old.normalize);
  TakeIfFound(document::FindInOldSnowball("sb_stemmer_new"), &old.new_stemmer);
  TakeIfFound(document::FindInOldSnowball("sb_stemmer_delete"), &old.delete_stemmer);
  TakeIfFound(document::FindInOldSnowball("sb_stemmer_stem"), &old.stem);
  TakeIfFound(document::FindInOldSnowball("sb_stemmer_length"), &old.length_of_stem);
  return old;
}

}  // namespace

const WordFunctions& WordFunctions::Of(document::Libraries libraries) {
  static constexpr WordFunctions kOwn;
  if (libraries == document::Libraries::kOwn) return kOwn;
  static const WordFunctions old = OldWordFunctions();
  return old;
}

}  // namespace terrane::text
