#include <sys/mman.h>
#include <sys/sendfile.h>

#include <algorithm>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <future>
#include <memory>
#include <vector>

#include "drive.h"
#include "limits_parts.h"
#include "truss/peertool/limits.h"

namespace truss::peertool {
namespace {

constexpr std::size_t kSourceBytes = 64u << 20;
constexpr std::size_t kPieceBytes = 256u << 10;

using Tcp = asio::ip::tcp;

std::error_code connect_over_loopback(Tcp::socket& sender, Tcp::socket& receiver) {
  Tcp::acceptor listener(sender.get_executor());
  std::error_code error;
  listener.open(Tcp::v4(), error);
  if (!error) listener.bind({asio::ip::address_v4::loopback(), 0}, error);
  if (!error) listener.listen(1, error);
  if (!error) sender.connect(listener.local_endpoint(error), error);
  if (!error) listener.accept(receiver, error);
  return error;
}

bool send_file(int socket, int file, std::uint64_t bytes) {
  while (bytes > 0) {
    off_t offset = 0;
    auto left = static_cast<std::size_t>(std::min<std::uint64_t>(bytes, kSourceBytes));
    bytes -= left;
    while (left > 0) {
      const ssize_t sent = ::sendfile(socket, file, &offset, left);
      if (sent <= 0) return false;
      left -= static_cast<std::size_t>(sent);
    }
  }
  return true;
}

bool send_from_memory(Tcp::socket& socket, const std::vector<char>& piece, std::uint64_t bytes) {
  std::error_code error;
  while (bytes > 0 && !error) bytes -= socket.write_some(asio::buffer(piece, bytes), error);
  return !error;
}

std::uint64_t receive_all(Tcp::socket& socket) {
  std::vector<char> buffer(kPieceBytes);
  std::uint64_t bytes = 0;
  for (std::error_code error; !error;) bytes += socket.read_some(asio::buffer(buffer), error);
  return bytes;
}

}  // namespace

Result<double> plain_copy_rate(Runtime& runtime, PlainCopy how, std::uint64_t bytes) {
  asio::io_context context;
  asio::posix::stream_descriptor file(context);
  Tcp::socket sender(context);
  Tcp::socket receiver(context);
  const std::vector<char> piece(kPieceBytes, 'x');
  std::error_code error = connect_over_loopback(sender, receiver);
  if (!error) file.assign(::memfd_create("peerbench", MFD_CLOEXEC), error);
  for (std::size_t at = 0; at < kSourceBytes && !error;)
    at += file.write_some(asio::buffer(piece), error);
  if (error) return fail_errno("plain copy over loopback", error.value());
  const auto executor = runtime.make_executor("plain-copy");
  std::promise<std::uint64_t> received;
  auto future = received.get_future();
  const MonoTime start = runtime.clock().now();
  executor->post([&] { received.set_value(receive_all(receiver)); });
  const bool sent = how == PlainCopy::kSendfile
                        ? send_file(sender.native_handle(), file.native_handle(), bytes)
                        : send_from_memory(sender, piece, bytes);
  sender.close(error);
  const std::uint64_t got = future.get();
  const double seconds = std::chrono::duration<double>(runtime.clock().now() - start).count();
  executor->stop();
  if (!sent || got != bytes)
    return fail(Code::kUnavailable,
                "the baseline test, a plain data copy over loopback, was interrupted");
  return static_cast<double>(bytes) / seconds;
}

namespace {

Result<double> channel_rate(Rig& rig, std::uint64_t bytes) {
  const TransferResult sent = drive_snapshots(rig, bytes, 1, {});
  if (sent.took.empty())
    return fail(Code::kUnavailable, "the snapshot transfer to peerbench's own test server failed");
  return static_cast<double>(bytes) / std::chrono::duration<double>(sent.took.front()).count();
}

}  // namespace

Result<Report> measure_limits(Runtime& runtime, const LimitsOptions& options, const Tick& tick) {
  Report report = new_report("limits", "self", runtime.clock());
  LimitsReport& out = report.limits;
  measure_codec(runtime.clock(), options.each, out);
  TRUSS_ASSIGN(const auto rig, make_self_rig(runtime, {}));
  const double rounds = static_cast<double>(options.transfers) + 1;  // the codec's is the first
  double plain = 0;
  double channel = 0;
  for (std::size_t i = 0; i < options.transfers; ++i) {
    if (tick && !tick(static_cast<double>(i + 1) / rounds)) {
      return fail(Code::kCanceled, "interrupted");
    }
    for (const PlainCopy how : {PlainCopy::kSendfile, PlainCopy::kSend}) {
      TRUSS_ASSIGN(const double rate, plain_copy_rate(runtime, how, options.transfer_bytes));
      plain = std::max(plain, rate);
    }
    TRUSS_ASSIGN(const double rate, channel_rate(*rig, options.transfer_bytes));
    channel = std::max(channel, rate);
  }
  out.plain_copy_mb_per_second = plain / 1e6;
  out.snapshot_channel_mb_per_second = channel / 1e6;
  out.plain_over_snapshot = plain / channel;
  return report;
}

}  // namespace truss::peertool
