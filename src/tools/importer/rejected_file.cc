#include "tools/importer/rejected_file.h"

#include <errno.h>
#include <string.h>

#include <filesystem>

#include "absl/strings/str_replace.h"
#include "common/base/status.h"
#include "tools/formats/file_format.h"
#include "tools/formats/text_encoding.h"

namespace terrane::tools {
namespace {

namespace fs = std::filesystem;

// Whether an import has written the file. Other files must not be removed.
bool IsRejectedFile(const std::string& path) {
  std::error_code error;
  if (!fs::is_regular_file(path, error)) return false;
  std::ifstream file(path, std::ios::binary);
  std::string begin(16, '\0');
  file.read(begin.data(), static_cast<std::streamsize>(begin.size()));
  std::string_view text = begin;
  if (text.starts_with(formats::kByteOrderMark)) text.remove_prefix(formats::kByteOrderMark.size());
  return text.starts_with(formats::kRemark) || text.starts_with("{\"line\": ");  // as version 0.1 wrote it
}

}  // namespace

void RejectedFile::Open() {
  std::error_code error;
  const bool begun = options_.append && fs::file_size(path_, error) > 0 && !error;
  if (begun) known_ = EntriesInFile();
  if (!options_.append && fs::is_regular_file(path_, error)) fs::rename(path_, path_ + ".old", error);
  out_.open(path_, options_.append ? std::ios::app : std::ios::trunc);
  if (begun) return;
  out_ << formats::kByteOrderMark;
  if (options_.heading.empty()) return;
  out_ << formats::kRemark << " Refused documents, each after the reason. Correct them and import this file.\n"
       << options_.heading << "\n";
}

void RejectedFile::Add(const RefusedDocument& document) {
  if (failed_) return;
  if (!out_.is_open()) Open();
  std::string entry = StrCat(formats::kRemark, " ",
                             absl::StrReplaceAll(formats::GuessText(document.why), {{"\n", " "}, {"\r", " "}}), "\n");
  if (!document.text.empty()) StrAppend(&entry, formats::GuessText(document.text), "\n");
  if (out_ && !known_.contains(entry)) out_ << entry;
  NoteFailure();
}

absl::Status RejectedFile::Finish() {
  if (out_.is_open() && !failed_) {
    out_.flush();
    NoteFailure();
  }
  return status_;
}

void RejectedFile::RemoveOld() const {
  std::error_code error;
  if (!exists() && IsRejectedFile(path_)) fs::remove(path_, error);
}

std::set<std::string> RejectedFile::EntriesInFile() const {
  std::set<std::string> entries;
  std::ifstream file(path_, std::ios::binary);
  std::string entry;
  for (std::string line; std::getline(file, line); StrAppend(&entry, line, "\n")) {
    if (line.starts_with(formats::kByteOrderMark)) line.erase(0, formats::kByteOrderMark.size());
    if (line.starts_with(formats::kRemark)) entries.insert(std::exchange(entry, ""));
  }
  entries.insert(entry);
  return entries;
}

void RejectedFile::NoteFailure() {
  if (out_ || failed_) return;
  status_ =
      MakeStatus(absl::StatusCode::kUnknown, "cannot write the refused documents to ", path_, ": ", strerror(errno));
  failed_ = true;
}

}  // namespace terrane::tools
