// For the archive's libstdc++ (archive.py). std::random_device calls this function, which glibc has only from 2.36 on.
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

uint32_t arc4random(void) {
  uint32_t number = 0;
  if (getentropy(&number, sizeof number) != 0) abort();  // as glibc's does
  return number;
}
