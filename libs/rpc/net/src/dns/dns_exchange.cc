#include "dns/dns_exchange.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netdb.h>

#include <array>
#include <asio/posix/basic_stream_descriptor.hpp>

#include "dns/address_records.h"
#include "truss/common/parse_number.h"

/// One query to one name server. c-ares implements the protocol and owns the sockets. It reports
/// through watch() which events it needs, await() has Asio wait for them and calls c-ares back, and
/// finish() stores the result in `answer_`.
namespace truss::net {
namespace {

constexpr int kClassInternet = 1;
constexpr int kDnsHeaderBytes = 12;
/// The UDP payload size that queries advertise with EDNS.
constexpr int kMaxDatagramBytes = 1232;

/// Converts a c-ares status to an error, using Go's text where there is one.
Error name_server_error(int status) {
  switch (status) {
    case ARES_SUCCESS:
    case ARES_ENODATA:
    case ARES_ENOTFOUND:
    case ARES_EBADNAME:
      return {Code::kNotFound, "no such host"};
    case ARES_ETIMEOUT:
      return {Code::kDeadlineExceeded, "i/o timeout"};
    case ARES_ESERVFAIL:
    case ARES_EREFUSED:
    case ARES_ENOTIMP:
    case ARES_EFORMERR:
      return {Code::kUnavailable, "server misbehaving"};
    case ARES_EBADSTR:
      return {Code::kInvalidArgument, "the name server must be given as an IP address"};
    default:
      return {Code::kUnavailable, ::ares_strerror(status)};
  }
}

/// Whether an empty response comes from a server that is neither authoritative nor recursive.
bool is_lame_referral(const unsigned char* response, int size) {
  if (response == nullptr || size < kDnsHeaderBytes) return false;
  const bool authoritative = (response[2] & 0x04) != 0;
  const bool recursive = (response[3] & 0x80) != 0;
  const bool has_additional = response[10] != 0 || response[11] != 0;
  return !authoritative && !recursive && !has_additional;
}

int parse_pointer_records(const unsigned char* response, int size, std::vector<NameRecord>& out) {
  const in_addr unused{};
  hostent* host = nullptr;
  const int status = ::ares_parse_ptr_reply(response, size, &unused, sizeof unused, AF_INET, &host);
  if (status != ARES_SUCCESS) return status;
  // The aliases are all the names in the response.
  for (char** name = host->h_aliases; name != nullptr && *name != nullptr; ++name) {
    out.push_back({std::string(unrooted(*name))});
  }
  ::ares_free_hostent(host);
  return status;
}

int parse_service_records(const unsigned char* response, int size, std::vector<NameRecord>& out) {
  ares_srv_reply* first = nullptr;
  const int status = ::ares_parse_srv_reply(response, size, &first);
  for (const ares_srv_reply* one = first; one != nullptr; one = one->next) {
    out.push_back({std::string(unrooted(one->host)), one->port, one->priority, one->weight});
  }
  ::ares_free_data(first);
  return status;
}

int parse_dns_records(RecordType type, const unsigned char* response, int size,
                      std::vector<NameRecord>& out) {
  if (type == RecordType::kSrv) return parse_service_records(response, size, out);
  if (type == RecordType::kPtr) return parse_pointer_records(response, size, out);
  out = address_records(type == RecordType::kA ? AF_INET : AF_INET6,
                        {reinterpret_cast<const char*>(response), static_cast<std::size_t>(size)});
  return ARES_SUCCESS;
}

/// A zone is the name or the index of a network interface.
std::string interface_of_zone(const std::string& zone) {
  const auto index = parse_number<unsigned>(zone);
  std::array<char, IF_NAMESIZE> name{};
  return index && ::if_indextoname(*index, name.data()) != nullptr ? name.data() : zone;
}

/// c-ares does not understand the zone in `[fe80::1%eth0]:53`. It matters only for a link-local
/// address.
int set_name_server(ares_channel channel, std::string server) {
  const std::size_t percent = server.find('%');
  const std::size_t bracket = server.rfind(']');
  if (bracket != std::string::npos && percent < bracket) {
    const std::string device = interface_of_zone(server.substr(percent + 1, bracket - percent - 1));
    server.erase(percent, bracket - percent);
    if (server.starts_with("[fe80:")) {
      ::ares_set_local_dev(channel, device.c_str());
      // Since 1.24, c-ares ignores a link-local server that lacks this suffix.
      if constexpr (ARES_VERSION >= 0x011800) server += "%" + device;
    }
  }
  return ::ares_set_servers_ports_csv(channel, server.c_str());
}

}  // namespace

/// A socket that c-ares owns, and for which Asio only waits.
struct DnsExchange::WatchedSocket {
  using Descriptor = asio::posix::basic_stream_descriptor<asio::io_context::executor_type>;
  struct Interest {
    bool wanted = false;   ///< c-ares needs this event
    bool waiting = false;  ///< an Asio wait for it is pending
  };

  explicit WatchedSocket(asio::io_context& context) : descriptor(context) {}
  ~WatchedSocket() { descriptor.release(); }
  Interest& interest(bool write) { return write ? output : input; }

  Descriptor descriptor;
  Interest input;
  Interest output;
};

DnsExchange::DnsExchange(DnsLoop& loop, const DnsSettings& settings, const std::string& server,
                         const std::string& name, RecordType type)
    : loop_(loop), type_(type) {
  if (const int status = open(settings, server); status != ARES_SUCCESS) {
    finish(status, nullptr, 0);
    return;
  }
  const auto answered = [](void* self, int status, int /*timeouts*/, unsigned char* response,
                           int size) {
    static_cast<DnsExchange*>(self)->finish(status, response, size);
  };
  ::ares_query(channel_, name.c_str(), kClassInternet, static_cast<int>(type), answered, this);
}

DnsExchange::~DnsExchange() {
  if (channel_ != nullptr) ::ares_destroy(channel_);
}

/// c-ares must not read /etc/resolv.conf itself, because it interprets the file differently.
int DnsExchange::open(const DnsSettings& settings, const std::string& server) {
  std::string no_file = "/dev/null";
  ares_options options{};
  options.flags = ARES_FLAG_EDNS | ARES_FLAG_NOCHECKRESP | (settings.use_tcp ? ARES_FLAG_USEVC : 0);
  options.timeout = static_cast<int>(settings.timeout / std::chrono::milliseconds(1));
  options.tries = 1;
  options.ednspsz = kMaxDatagramBytes;
  options.resolvconf_path = no_file.data();
  options.sock_state_cb_data = this;
  options.sock_state_cb = [](void* self, ares_socket_t descriptor, int read, int write) {
    static_cast<DnsExchange*>(self)->watch(descriptor, read != 0, write != 0);
  };
  const int status =
      ::ares_init_options(&channel_, &options,
                          ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_EDNSPSZ |
                              ARES_OPT_RESOLVCONF | ARES_OPT_SOCK_STATE_CB);
  return status == ARES_SUCCESS ? set_name_server(channel_, server) : status;
}

void DnsExchange::finish(int status, const unsigned char* response, int size) {
  std::vector<NameRecord> records;
  if (status == ARES_ENODATA && is_lame_referral(response, size)) status = ARES_ESERVFAIL;
  if (status == ARES_SUCCESS) status = parse_dns_records(type_, response, size, records);
  if (records.empty()) {
    answer_.emplace(Unexpected(name_server_error(status)));
  } else {
    answer_.emplace(std::move(records));
  }
}

/// c-ares withdraws both interests before it closes a socket.
void DnsExchange::watch(ares_socket_t descriptor, bool read, bool write) {
  if (!read && !write) return void(sockets_.erase(descriptor));
  std::shared_ptr<WatchedSocket>& socket = sockets_[descriptor];
  if (socket == nullptr) {
    socket = std::make_shared<WatchedSocket>(loop_.context);
    std::error_code ignored;  // The query times out if its socket cannot be watched.
    socket->descriptor.assign(descriptor, ignored);
  }
  socket->input.wanted = read;
  socket->output.wanted = write;
  await(socket, false);
  await(socket, true);
}

void DnsExchange::await(const std::shared_ptr<WatchedSocket>& socket, bool write) {
  using Descriptor = WatchedSocket::Descriptor;
  WatchedSocket::Interest& interest = socket->interest(write);
  if (!interest.wanted || std::exchange(interest.waiting, true)) return;
  const ares_socket_t fd = socket->descriptor.native_handle();
  auto ready = [this, &interest, fd, write, weak = std::weak_ptr(socket)](std::error_code error) {
    if (error || weak.expired()) return;
    interest.waiting = false;
    ::ares_process_fd(channel_, write ? ARES_SOCKET_BAD : fd, write ? fd : ARES_SOCKET_BAD);
    if (const auto still_open = weak.lock()) await(still_open, write);
    loop_.on_progress();
  };
  socket->descriptor.async_wait(write ? Descriptor::wait_write : Descriptor::wait_read,
                                std::move(ready));
}

Duration DnsExchange::time_left() const {
  timeval left{};
  if (answer_ || ::ares_timeout(channel_, nullptr, &left) == nullptr) return kLookupLimit;
  return std::chrono::seconds(left.tv_sec) + std::chrono::microseconds(left.tv_usec);
}

/// Without a socket to process, c-ares only checks for a timeout.
void DnsExchange::advance() {
  if (!answer_) ::ares_process_fd(channel_, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
}

}  // namespace truss::net
