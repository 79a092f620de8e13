// Frees the space of deleted files in slices. A disk that discards a large file at once holds up every sync meanwhile, and
// with it every write. RocksDB's own rate limit would cover neither segments nor the log.
#pragma once

namespace terrane {

// Closes a file that is open for writing. A thread first shrinks it, unless it is small, has a name or a reader, or the disk
// has little room. The kernel frees what is left when the process ends.
void CloseGradually(int file);

// Does that for a file that is unlinked while this object exists.
class GradualDelete {
 public:
  explicit GradualDelete(const char* path);
  ~GradualDelete();
  GradualDelete(const GradualDelete&) = delete;
  GradualDelete& operator=(const GradualDelete&) = delete;

 private:
  const int file_;
};

}  // namespace terrane
