// Settings of jemalloc for the programs that have a store. The variable MALLOC_CONF overrides them.
//
// Searches in RocksDB's memory touch many pages, and huge ones save a tenth of the CPU time of a write. Each arena takes
// some MiB at once then, so there are few. A freed batch of 16 MiB keeps its pages for some seconds, like smaller buffers,
// or the kernel would clear new ones for each batch.
extern "C" {
const char* malloc_conf = "thp:always,narenas:4,oversize_threshold:33554432";
}
