#include "common/base/mistake.h"

#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace terrane {
namespace {

constexpr const char* kMistakePayload = "terrane/mistake";

}  // namespace

absl::Status WithMistake(absl::Status status, const Mistake& mistake) {
  return WithEncodedMistake(std::move(status),
                            StrCat(static_cast<int>(mistake.flaw), " ", mistake.operand, " ", mistake.subject));
}

std::optional<Mistake> MistakeOf(const absl::Status& status) {
  const std::string encoded = EncodedMistakeOf(status);
  const std::vector<std::string> words = absl::StrSplit(encoded, ' ');
  uint32_t flaw = 0;
  if (words.size() != 3 || !absl::SimpleAtoi(words[0], &flaw) || flaw > UINT8_MAX) return std::nullopt;
  return Mistake{static_cast<Flaw>(flaw), words[1], words[2]};
}

absl::Status MadeIn(std::string_view subject, absl::Status status) {
  if (status.ok()) return status;
  std::optional<Mistake> mistake = MistakeOf(status);
  if (!mistake || !mistake->subject.empty()) return status;
  mistake->subject = subject;
  return WithMistake(std::move(status), *mistake);
}

Mistake GapInPath(std::string_view path) {
  if (path.empty()) return {Flaw::kEmpty, "", "path"};
  return {path.ends_with('.') ? Flaw::kLastDot : Flaw::kEmptyPart, "", "path"};
}

std::string EncodedMistakeOf(const absl::Status& status) {
  return std::string(status.GetPayload(kMistakePayload).value_or(absl::Cord()));
}

absl::Status WithEncodedMistake(absl::Status status, const std::string& encoded) {
  if (!encoded.empty()) status.SetPayload(kMistakePayload, absl::Cord(encoded));
  return status;
}

}  // namespace terrane
