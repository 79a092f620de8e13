// The two directions of a TCP connection, encrypted or not. No operation blocks.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <memory>
#include <string_view>

#include "net/frames/origin.h"

namespace terrane::frames {

using SslPtr = std::unique_ptr<SSL, decltype(&SSL_free)>;

// For each connection, also one that another protocol takes over. The socket does not block, and sends small answers at
// once: otherwise the kernel may hold them back for 40 ms. It notices a vanished machine after 8 s, with requests under
// way or without.
void PrepareSocket(int fd);

// The name and the holder in the subject of a certificate.
Certificate SubjectOf(const X509* certificate);

// Movable. Use it on one thread at a time. The destructor closes the connection.
class Stream {
 public:
  // Takes over the descriptor of a connected socket and makes it non-blocking. `ssl`: null, or a new session, whose
  // handshake the first reads and writes carry out.
  explicit Stream(int fd, SslPtr ssl = SslPtr(nullptr, SSL_free));
  Stream(Stream&& other) noexcept;
  Stream& operator=(Stream&&) = delete;
  ~Stream();

  // Both return how many bytes were moved; 0: none can be now; -1: the connection is over.
  int Read(char* to, size_t size);
  int Write(std::string_view bytes);

  // After a Read or Write that returned 0: whether it waits until the socket can be written, rather than read.
  bool wants_write() const { return wants_write_; }
  // Whether bytes can wait here that the socket no longer has.
  bool encrypted() const { return ssl_ != nullptr; }
  int fd() const { return fd_; }
  // The address and certificate of the other side. Call it after the first bytes were read.
  Origin origin() const;

 private:
  int Result(int moved);

  int fd_;
  SslPtr ssl_;
  bool wants_write_ = false;
};

}  // namespace terrane::frames
