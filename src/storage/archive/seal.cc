#include "storage/archive/seal.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <zstd.h>

#include <array>
#include <climits>
#include <cstring>
#include <memory>

#include "common/base/crc32c.h"
#include "common/base/status.h"

namespace terrane::archive {
namespace {

constexpr size_t kSealKeyBytes = 32, kSaltBytes = 16, kNonceBytes = 12, kTagBytes = 16;
constexpr size_t kLargestSealedFile = INT_MAX - 4096;
// A shard has other work too. Higher levels take twice the time and save a tenth.
constexpr int kCompressionLevel = 1;
constexpr std::string_view kNameOfWrappedKey = "key";

// A frame that Zstandard skips, so `zstd -d` reads a file that is not encrypted.
struct Trailer {
  uint32_t magic = ZSTD_MAGIC_SKIPPABLE_START;
  uint32_t size = sizeof(uint32_t);
  uint32_t crc32c = 0;
  friend bool operator==(const Trailer&, const Trailer&) = default;
};

const unsigned char* BytesOf(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* BytesAt(std::string& text, size_t offset) {
  return reinterpret_cast<unsigned char*>(text.data()) + offset;
}

absl::StatusOr<std::string> SecretBytes(size_t count) {
  std::string bytes(count, '\0');
  if (RAND_bytes(BytesAt(bytes, 0), static_cast<int>(count)) != 1) return Internal("OpenSSL gives no random bytes");
  return bytes;
}

// Works in place. `tag` is written when it encrypts, and checked otherwise.
bool RunCipher(bool encrypts, std::string_view key, std::string_view nonce, std::string_view name, std::string* bytes,
               std::string* tag) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const context = owner.get();
  int size = 0;
  return context != nullptr &&
         EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nullptr, BytesOf(key), BytesOf(nonce), encrypts ? 1 : 0) == 1 &&
         EVP_CipherUpdate(context, nullptr, &size, BytesOf(name), static_cast<int>(name.size())) == 1 &&
         EVP_CipherUpdate(context, BytesAt(*bytes, 0), &size, BytesOf(*bytes), static_cast<int>(bytes->size())) == 1 &&
         (encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag->data()) == 1) &&
         EVP_CipherFinal_ex(context, BytesAt(*bytes, bytes->size()), &size) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag->data()) == 1);
}

absl::Status Encrypt(std::string_view key, std::string_view name, std::string* bytes) {
  TERRANE_ASSIGN_OR_RETURN(const std::string nonce, SecretBytes(kNonceBytes));
  std::string tag(kTagBytes, '\0');
  if (!RunCipher(/*encrypts=*/true, key, nonce, name, bytes, &tag)) return Internal("OpenSSL cannot encrypt");
  bytes->append(nonce).append(tag);
  return absl::OkStatus();
}

bool Decrypt(std::string_view key, std::string_view name, std::string* bytes) {
  if (bytes->size() < kNonceBytes + kTagBytes || bytes->size() > INT_MAX) return false;
  const size_t size = bytes->size() - kNonceBytes - kTagBytes;
  const std::string nonce = bytes->substr(size, kNonceBytes);
  std::string tag = bytes->substr(size + kNonceBytes);
  bytes->resize(size);
  return RunCipher(/*encrypts=*/false, key, nonce, name, bytes, &tag);
}

// The secret may be a passphrase, so each guess shall cost time and memory.
absl::StatusOr<std::string> KeyOfSecret(std::string_view secret, std::string_view salt) {
  constexpr uint64_t kCost = uint64_t{1} << 15, kBlockSize = 8, kMostMemory = uint64_t{64} << 20;
  std::string key(kSealKeyBytes, '\0');
  if (EVP_PBE_scrypt(secret.data(), secret.size(), BytesOf(salt), salt.size(), kCost, kBlockSize, 1, kMostMemory,
                     BytesAt(key, 0), key.size()) != 1)
    return Internal("OpenSSL cannot derive a key with scrypt");
  return key;
}

}  // namespace

absl::StatusOr<Seal> Seal::Create(std::string_view secret) {
  TERRANE_ASSIGN_OR_RETURN(const std::string salt, SecretBytes(kSaltBytes));
  TERRANE_ASSIGN_OR_RETURN(std::string keys, SecretBytes(2 * kSealKeyBytes));
  TERRANE_ASSIGN_OR_RETURN(const std::string outer, KeyOfSecret(secret, salt));
  TERRANE_RETURN_IF_ERROR(Encrypt(outer, kNameOfWrappedKey, &keys));
  return Unwrap(secret, salt + keys);
}

absl::StatusOr<Seal> Seal::Unwrap(std::string_view secret, const std::string& wrapped_key) {
  if (wrapped_key.size() != kSaltBytes + 2 * kSealKeyBytes + kNonceBytes + kTagBytes)
    return DataLoss("its wrapped key has ", wrapped_key.size(), " bytes");
  TERRANE_ASSIGN_OR_RETURN(const std::string outer, KeyOfSecret(secret, wrapped_key.substr(0, kSaltBytes)));
  std::string keys = wrapped_key.substr(kSaltBytes);
  if (!Decrypt(outer, kNameOfWrappedKey, &keys)) return absl::PermissionDeniedError("the key is wrong");
  Seal seal;
  seal.file_key_ = keys.substr(0, kSealKeyBytes);
  seal.signing_key_ = keys.substr(kSealKeyBytes);
  seal.wrapped_key_ = wrapped_key;
  return seal;
}

absl::StatusOr<Seal> Seal::OfFileKey(const std::string& key) {
  if (!key.empty() && key.size() != kSealKeyBytes) return InvalidArgument("expected ", kSealKeyBytes, " bytes");
  Seal seal;
  seal.file_key_ = key;
  return seal;
}

absl::StatusOr<std::string> Seal::Close(std::string_view name, std::string_view content) const {
  if (ZSTD_compressBound(content.size()) > kLargestSealedFile)
    return FailedPrecondition(name, " would have ", content.size(), " bytes, and a file has at most 2 GB");
  // Only the part that is used gets touched.
  const size_t room = ZSTD_compressBound(content.size());
  const auto buffer = std::make_unique_for_overwrite<char[]>(room);
  const size_t size = ZSTD_compress(buffer.get(), room, content.data(), content.size(), kCompressionLevel);
  if (ZSTD_isError(size) != 0) return Internal("cannot compress ", name, ": ", ZSTD_getErrorName(size));
  std::string stored;
  stored.reserve(size + kNonceBytes + kTagBytes + sizeof(Trailer));
  stored.assign(buffer.get(), size);
  if (encrypts()) TERRANE_RETURN_IF_ERROR(Encrypt(file_key_, name, &stored));
  const Trailer trailer{.crc32c = Crc32c(stored)};
  stored.append(reinterpret_cast<const char*>(&trailer), sizeof trailer);
  return stored;
}

absl::Status Seal::Unpack(std::string_view name, std::string* stored) const {
  Trailer trailer;
  if (stored->size() <= sizeof trailer) return DataLoss("it has no content");
  std::memcpy(&trailer, stored->data() + stored->size() - sizeof trailer, sizeof trailer);
  stored->resize(stored->size() - sizeof trailer);
  if (trailer != Trailer{.crc32c = Crc32c(*stored)}) return DataLoss("its checksum is wrong");
  if (encrypts() && !Decrypt(file_key_, name, stored))
    return DataLoss("it was changed, or not written under this name with the key of this archive");
  return absl::OkStatus();
}

absl::Status Seal::Check(std::string_view name, std::string stored) const {
  return Unpack(name, &stored);
}

absl::StatusOr<std::string> Seal::Open(std::string_view name, std::string stored) const {
  TERRANE_RETURN_IF_ERROR(Unpack(name, &stored));
  const unsigned long long size = ZSTD_getFrameContentSize(stored.data(), stored.size());
  if (size > kLargestSealedFile) return DataLoss("it is not compressed with Zstandard");
  std::string content(size, '\0');
  if (ZSTD_decompress(content.data(), content.size(), stored.data(), stored.size()) != size)
    return DataLoss("it cannot be decompressed");
  return content;
}

std::string Seal::Sign(std::string_view text) const {
  std::array<unsigned char, EVP_MAX_MD_SIZE> signature{};
  unsigned size = 0;
  HMAC(EVP_sha256(), signing_key_.data(), static_cast<int>(signing_key_.size()), BytesOf(text), text.size(),
       signature.data(), &size);
  return {reinterpret_cast<const char*>(signature.data()), size};
}

bool Seal::HasSigned(std::string_view text, std::string_view signature) const {
  const std::string own = Sign(text);
  return !own.empty() && own.size() == signature.size() && CRYPTO_memcmp(own.data(), signature.data(), own.size()) == 0;
}

}  // namespace terrane::archive
