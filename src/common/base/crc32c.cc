#include "common/base/crc32c.h"

#include <array>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

namespace terrane {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;  // reflected

constexpr std::array<uint32_t, 256> MakeTable() {
  std::array<uint32_t, 256> table{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t value = i;
    for (int bit = 0; bit < 8; ++bit) value = (value >> 1) ^ ((value & 1) ? kPolynomial : 0);
    table[i] = value;
  }
  return table;
}

uint32_t Portable(std::string_view bytes, uint32_t state) {
  static constexpr auto kTable = MakeTable();
  for (unsigned char byte : bytes) state = kTable[(state ^ byte) & 0xff] ^ (state >> 8);
  return state;
}

#if defined(__x86_64__)
#define TERRANE_CRC_TARGET __attribute__((target("sse4.2")))
bool HasInstruction() {
  return __builtin_cpu_supports("sse4.2");
}
TERRANE_CRC_TARGET uint64_t AddWord(uint64_t state, uint64_t word) {
  return _mm_crc32_u64(state, word);
}
TERRANE_CRC_TARGET uint32_t AddByte(uint32_t state, unsigned char byte) {
  return _mm_crc32_u8(state, byte);
}
#elif defined(__aarch64__)
#define TERRANE_CRC_TARGET __attribute__((target("+crc")))
bool HasInstruction() {
  return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}
TERRANE_CRC_TARGET uint64_t AddWord(uint64_t state, uint64_t word) {
  return __crc32cd(static_cast<uint32_t>(state), word);
}
TERRANE_CRC_TARGET uint32_t AddByte(uint32_t state, unsigned char byte) {
  return __crc32cb(state, byte);
}
#endif

#ifdef TERRANE_CRC_TARGET
TERRANE_CRC_TARGET uint32_t Hardware(std::string_view bytes, uint32_t state) {
  const char* p = bytes.data();
  size_t left = bytes.size();
  uint64_t wide = state;
  for (; left >= 8; p += 8, left -= 8) {
    uint64_t word = 0;
    std::memcpy(&word, p, 8);
    wide = AddWord(wide, word);
  }
  state = static_cast<uint32_t>(wide);
  for (; left > 0; ++p, --left) state = AddByte(state, static_cast<unsigned char>(*p));
  return state;
}
#endif

}  // namespace

uint32_t Crc32c(std::string_view bytes, uint32_t crc) {
#ifdef TERRANE_CRC_TARGET
  static const bool has_instruction = HasInstruction();
  if (has_instruction) return ~Hardware(bytes, ~crc);
#endif
  return ~Portable(bytes, ~crc);
}

}  // namespace terrane
