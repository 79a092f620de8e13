// The languages of text searches, with their stop words and stems. Thread-safe.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "document/libraries.h"

namespace terrane::text {

struct WordFunctions;

class Language {
 public:
  // By its English name or its code, in any letter case. "none" has neither stop words nor stems.
  static absl::StatusOr<const Language*> Named(std::string_view name, document::Libraries libraries);
  static std::span<const Language> All(document::Libraries libraries);

  Language(std::string name, std::string code, std::string_view stop_words);
  const WordFunctions& functions() const { return *functions_; }
  bool is_english() const { return code_ == "en"; }
  bool is_turkish() const { return code_ == "tr"; }
  // With spaces between them.
  std::string_view listed_stop_words() const { return listed_; }
  bool IsStopWord(std::string_view lower_case) const { return stop_words_.contains(lower_case); }
  std::string Stem(std::string_view word) const;

 private:
  static const std::vector<Language>* MakeAll(document::Libraries libraries);

  const WordFunctions* functions_ = nullptr;
  std::string name_;
  std::string code_;
  std::string_view listed_;
  absl::flat_hash_set<std::string_view> stop_words_;
};

}  // namespace terrane::text
