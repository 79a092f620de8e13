# Linked statically, RocksDB reaches its own functions and thread-local variables directly, which saves some percent of each
# request. ThreadSanitizer can leave out a library only if it is a shared one.
if(TERRANE_SANITIZE)
  set(rocksdb RocksDB::rocksdb-shared)
else()
  get_target_property(archive RocksDB::rocksdb LOCATION)
  set(rocksdb ${archive} -lsnappy -llz4 -lz -lbz2 -lzstd)
endif()
terrane_library(storage DEPS common proto ${rocksdb} ROCKSDB HOT)
terrane_inline_more(storage)
