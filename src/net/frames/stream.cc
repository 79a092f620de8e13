#include "net/frames/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/socket.h>
#include <unistd.h>

#include <utility>

#include "common/base/strings.h"

namespace terrane::frames {
namespace {

void SetOption(int fd, int level, int name, int value) {
  setsockopt(fd, level, name, &value, sizeof value);
}

// OpenSSL's own writes would end the process with SIGPIPE if the other side has closed the connection.
int SendWithoutSignal(BIO* bio, const char* bytes, int size) {
  const auto sent = static_cast<int>(
      send(static_cast<int>(BIO_get_fd(bio, nullptr)), bytes, static_cast<size_t>(size), MSG_NOSIGNAL));
  BIO_clear_retry_flags(bio);
  if (sent <= 0 && BIO_sock_should_retry(sent) != 0) BIO_set_retry_write(bio);
  return sent;
}

// A filter that writes by itself, and leaves all else to OpenSSL's socket behind it.
BIO* WriterOf(int fd) {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const own = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_FILTER, "writes without SIGPIPE");
    BIO_meth_set_write(own, SendWithoutSignal);
    BIO_meth_set_ctrl(own, [](BIO* bio, int command, long number, void* pointer) {
      return BIO_ctrl(BIO_next(bio), command, number, pointer);
    });
    return own;
  }();
  return BIO_push(BIO_new(method), BIO_new_socket(fd, BIO_NOCLOSE));
}

// `ask` is getpeername or getsockname.
std::string AddressOfSocket(int fd, decltype(&getpeername) ask) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if (ask(fd, any, &size) != 0 ||
      getnameinfo(any, size, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return "unknown";
  }
  return address.ss_family == AF_INET6 ? StrCat("[", host, "]:", port) : StrCat(host, ":", port);
}

std::string TextOfEntry(const X509_NAME_ENTRY* entry) {
  unsigned char* bytes = nullptr;
  const int size = ASN1_STRING_to_UTF8(&bytes, X509_NAME_ENTRY_get_data(entry));
  std::string text(bytes, bytes + std::max(size, 0));
  OPENSSL_free(bytes);
  return text;
}

std::string TextOfName(const X509_NAME* name) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  if (X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB) <= 0) return "";
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(out.get(), &bytes));
  return {bytes, size};
}

}  // namespace

void PrepareSocket(int fd) {
  fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
  fcntl(fd, F_SETFD, FD_CLOEXEC);
  SetOption(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  SetOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, 5);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, 1);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
  SetOption(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, 8000);
}

Certificate SubjectOf(const X509* certificate) {
  Certificate subject;
  const X509_NAME* const name = X509_get_subject_name(certificate);
  const std::unique_ptr<X509_NAME, decltype(&X509_NAME_free)> organization(X509_NAME_new(), X509_NAME_free);
  for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(name, i);
    const int kind = OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry));
    const std::string text = TextOfEntry(entry);
    if (kind == NID_commonName) subject.name = text;
    if (kind == NID_organizationalUnitName || kind == NID_organizationName || kind == NID_domainComponent)
      X509_NAME_add_entry(organization.get(), entry, -1, 0);
    if (kind != NID_organizationalUnitName || subject.holder != Holder::kUnnamed) continue;
    for (size_t holder = 1; holder < kHolderNames.size(); ++holder) {
      if (text == StrCat("terrane-", kHolderNames[holder])) subject.holder = static_cast<Holder>(holder);
    }
  }
  subject.subject = TextOfName(name);
  subject.organization = TextOfName(organization.get());
  return subject;
}

Origin Stream::origin() const {
  Origin origin{.address = AddressOfSocket(fd_, getpeername), .server_address = AddressOfSocket(fd_, getsockname)};
  const X509* const certificate = ssl_ == nullptr ? nullptr : SSL_get0_peer_certificate(ssl_.get());
  if (certificate != nullptr) origin.certificate = SubjectOf(certificate);
  return origin;
}

Stream::Stream(int fd, SslPtr ssl) : fd_(fd), ssl_(std::move(ssl)) {
  PrepareSocket(fd_);
  if (ssl_ == nullptr) return;
  SSL_set_bio(ssl_.get(), BIO_new_socket(fd_, BIO_NOCLOSE), WriterOf(fd_));
}

Stream::Stream(Stream&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)), ssl_(std::move(other.ssl_)), wants_write_(other.wants_write_) {}

Stream::~Stream() {
  if (fd_ < 0) return;
  if (ssl_ != nullptr && SSL_is_init_finished(ssl_.get())) SSL_shutdown(ssl_.get());
  ERR_clear_error();
  close(fd_);
}

int Stream::Result(int moved) {
  if (moved > 0) return moved;
  if (ssl_ != nullptr) {
    const int error = SSL_get_error(ssl_.get(), moved);
    ERR_clear_error();
    wants_write_ = error == SSL_ERROR_WANT_WRITE;
    return wants_write_ || error == SSL_ERROR_WANT_READ ? 0 : -1;
  }
  return moved < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
}

int Stream::Read(char* to, size_t size) {
  wants_write_ = false;
  return Result(ssl_ != nullptr ? SSL_read(ssl_.get(), to, static_cast<int>(size))
                                : static_cast<int>(recv(fd_, to, size, 0)));
}

int Stream::Write(std::string_view bytes) {
  wants_write_ = true;
  // An SSL_write that could not send everything must be repeated with the same bytes. So it gets no more than a record.
  constexpr size_t kRecord = size_t{16} * 1024;
  return Result(ssl_ != nullptr ? SSL_write(ssl_.get(), bytes.data(), static_cast<int>(std::min(bytes.size(), kRecord)))
                                : static_cast<int>(send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL)));
}

}  // namespace terrane::frames
