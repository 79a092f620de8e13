// How many cores this process may use, and how many threads each kind of work gets for that.
#pragma once

namespace terrane {

// Those on which it may run, or fewer if its cgroup has a quota. The environment variable TERRANE_CORES replaces that.
int CoresForThisProcess();

// The most threads of a pool. They start on demand (executor.h).

// For requests and single reads, which mostly wait for the disk. A disk serves a hundred reads or more at once.
int ThreadsForTheDisk();
// For work that waits for the log or for other processes.
int ThreadsForBackground();

}  // namespace terrane
