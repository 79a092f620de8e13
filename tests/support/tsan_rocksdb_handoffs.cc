// Shows ThreadSanitizer how Debian's RocksDB hands our memtables and file readers from one thread to another.
#include "support/tsan_handoff.h"

using terrane::tsan::Original;

// The package has no headers for these classes. Only their symbols matter here.
namespace rocksdb {

class InstrumentedMutex;
class Status;

class WriteThread {
 public:
  struct Writer;
  struct WriteGroup;
  void JoinBatchGroup(Writer* writer);
  void ExitAsBatchGroupLeader(WriteGroup& group, Status& status);
  void EnterUnbatched(Writer* writer, InstrumentedMutex* mutex);
  void ExitUnbatched(Writer* writer);
};

struct SuperVersion {
  bool Unref();
  void Cleanup();
};

class ColumnFamilyData {
 public:
  bool ReturnThreadLocalSuperVersion(SuperVersion* version);
};

// Writers take turns in a queue (write_thread.cc). A flush takes a turn too, when it replaces the memtable.

void WriteThread::JoinBatchGroup(Writer* writer) {
  static auto* const original = Original<void(WriteThread*, Writer*)>();
  original(this, writer);
  __tsan_acquire(this);
}

void WriteThread::ExitAsBatchGroupLeader(WriteGroup& group, Status& status) {
  static auto* const original = Original<void(WriteThread*, WriteGroup&, Status&)>();
  __tsan_release(this);
  original(this, group, status);
}

void WriteThread::EnterUnbatched(Writer* writer, InstrumentedMutex* mutex) {
  static auto* const original = Original<void(WriteThread*, Writer*, InstrumentedMutex*)>();
  original(this, writer, mutex);
  __tsan_acquire(this);
}

void WriteThread::ExitUnbatched(Writer* writer) {
  static auto* const original = Original<void(WriteThread*, Writer*)>();
  __tsan_release(this);
  original(this, writer);
}

// A reader holds a SuperVersion, which keeps memtables and files alive. Each reader drops its reference, or puts it where
// another thread drops it, before the last one cleans up (column_family.cc).

bool SuperVersion::Unref() {
  static auto* const original = Original<bool(SuperVersion*)>();
  __tsan_release(this);
  return original(this);
}

bool ColumnFamilyData::ReturnThreadLocalSuperVersion(SuperVersion* version) {
  static auto* const original = Original<bool(ColumnFamilyData*, SuperVersion*)>();
  __tsan_release(version);
  return original(this, version);
}

void SuperVersion::Cleanup() {
  static auto* const original = Original<void(SuperVersion*)>();
  __tsan_acquire(this);
  original(this);
}

}  // namespace rocksdb
