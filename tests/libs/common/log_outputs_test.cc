#include "truss/common/log_outputs.h"

#include <doctest/doctest.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "truss/common/file_system.h"
#include "truss/common/log_text.h"

using namespace truss;

namespace {

/// A temporary directory that is removed when the test ends.
class TempFolder {
 public:
  TempFolder() { REQUIRE(::mkdtemp(path_.data()) != nullptr); }
  ~TempFolder() { (void)remove_all(files, path_); }
  std::string operator/(const std::string& name) const { return path_ + "/" + name; }
  std::vector<std::string> names() { return files.list(path_).value(); }
  std::string text(const std::string& name) { return read_file(files, *this / name).value(); }

  PosixFileSystem files;

 private:
  std::string path_ = "/tmp/truss-log-XXXXXX";
};

LogOptions into(std::string output) {
  LogOptions options;
  options.outputs = {std::move(output)};
  return options;
}

/// Returns the output of `gzip -dc` for a file.
std::string unzipped(const std::string& path) {
  FILE* const pipe = ::popen(("gzip -dc " + path).c_str(), "r");
  REQUIRE(pipe != nullptr);
  std::string out;
  std::array<char, 4096> buffer;
  for (std::size_t n; (n = std::fread(buffer.data(), 1, buffer.size(), pipe)) > 0;) {
    out.append(buffer.data(), n);
  }
  CHECK(::pclose(pipe) == 0);
  return out;
}

/// The journal's side of the socket.
class Journal {
 public:
  explicit Journal(const std::string& path) : fd_(::socket(AF_UNIX, SOCK_DGRAM, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    REQUIRE(::bind(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
  }
  ~Journal() { ::close(fd_); }

  /// Returns the next entry, whether it was sent as a datagram or as a file descriptor.
  std::string next() {
    std::array<char, 4096> data;
    iovec piece{data.data(), data.size()};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
    msghdr message{};
    message.msg_iov = &piece;
    message.msg_iovlen = 1;
    message.msg_control = control.data();
    message.msg_controllen = control.size();
    const auto size = ::recvmsg(fd_, &message, MSG_DONTWAIT);
    if (size < 0) return "nothing";
    const cmsghdr* const header = CMSG_FIRSTHDR(&message);
    if (header == nullptr) return {data.data(), static_cast<std::size_t>(size)};
    int file = -1;
    std::memcpy(&file, CMSG_DATA(header), sizeof file);
    std::string out(static_cast<std::size_t>(::lseek(file, 0, SEEK_END)), '\0');
    CHECK(::pread(file, out.data(), out.size(), 0) == static_cast<ssize_t>(out.size()));
    ::close(file);
    return out;
  }

 private:
  const int fd_;
};

}  // namespace

TEST_CASE("log outputs: an output that cannot be opened returns an error") {
  TempFolder directory;
  REQUIRE(directory.files.make_dir(directory / "log", 0755));
  const auto log = open_log(into(directory / "log"));
  REQUIRE_FALSE(log);
  CHECK(log.error().message ==
        "open sink \"" + directory / "log" + "\": open " + directory / "log" + ": is a directory");
  const auto journal = [&] {
    LogOptions options = into("systemd/journal");
    options.journal = directory / "no-journal";
    return open_log(options);
  }();
  REQUIRE_FALSE(journal);
  CHECK(journal.error().message == "can't find journal (dial unixgram " + directory / "no-journal" +
                                       ": connect: no such file or directory)");
}

TEST_CASE("log outputs: a file is appended to, and its directory is created") {
  TempFolder directory;
  for (const char* const message : {"one", "two"}) {
    const auto log = open_log(into(directory / "a/b.log"));
    REQUIRE(log);
    (*log)->info(message);
  }
  const std::string text = directory.text("a/b.log");
  CHECK(std::count(text.begin(), text.end(), '\n') == 2);
}

TEST_CASE("log outputs: the console form has tabs, and fields only if there are any") {
  TempFolder directory;
  LogOptions options = into(directory / "log");
  options.format = LogFormat::kConsole;
  const auto log = open_log(options);
  REQUIRE(log);
  (*log)->warn("no\nbreak", {{"a", std::int64_t{1}}, {"b", "x"}});
  (*log)->warn("\"\\\x1b[2J\xe2\x80\x8b", {{"user", "\xe2\x80\x8b"}});
  (*log)->info("bare");
  const std::string text = directory.text("log");
  CHECK(text.find("\t\"\\\\x1b[2J\\u200b\t{\"user\":\"\\u200b\"}\n") != std::string::npos);
  CHECK(text.find("\tno break\t{\"a\":1,\"b\":\"x\"}\n") != std::string::npos);
  CHECK(text.ends_with("\tbare\n"));
  CHECK(text.find("\twarn\tcommon/log_outputs_test.cc:") != std::string::npos);
}

TEST_CASE("log outputs: a rotated log loses no line; old files are kept, compressed or removed") {
  TempFolder directory;
  LogOptions options = into(directory / "etcd.log");
  options.rotation = LogRotation{.max_size_bytes = 1000};
  const std::string filler(100, 'x');
  const auto fill = [&](int lines) {
    const auto log = open_log(options);
    REQUIRE(log);
    for (int i = 0; i < lines; ++i) {
      (*log)->info(filler);
      ::usleep(1100);  // two rotations in one millisecond would use the same file name
    }
  };
  fill(40);
  std::size_t lines = 0;
  for (const std::string& name : directory.names()) {
    const std::string text = directory.text(name);
    CHECK(text.size() <= 1000);
    lines += std::count(text.begin(), text.end(), '\n');
  }
  CHECK(lines == 40);
  CHECK(directory.names().size() > 5);

  // Avoid another rotation, whose file would stay until the next cleanup.
  options.rotation->max_size_bytes = 10'000;
  options.rotation->max_backups = 2;
  options.rotation->compress = true;
  fill(1);  // a log cleans up when it is opened, and waits for the cleanup when it is closed
  const auto names = directory.names();
  REQUIRE(names.size() == 3);
  CHECK(names[0].ends_with(".log.gz"));
  CHECK(names[0].size() == std::string("etcd-2026-01-31T15-04-05.000.log.gz").size());
  CHECK(unzipped(directory / names[1]).find(filler) != std::string::npos);
  CHECK(names[2] == "etcd.log");
}

TEST_CASE(
    "log outputs: rotated files expire by the time in their names, and other files are kept") {
  TempFolder directory;
  for (const char* const name : {"l-2020-01-01T00-00-00.000", "l-2999-01-01T00-00-00.000", "l-x"}) {
    REQUIRE(directory.files.open(directory / name, {.write = true, .create = true}));
  }
  LogOptions options = into(directory / "l");
  options.rotation = LogRotation{.max_age_days = 7};
  REQUIRE(open_log(options));
  CHECK(directory.names() == std::vector<std::string>{"l", "l-2999-01-01T00-00-00.000", "l-x"});
}

TEST_CASE("log outputs: the journal receives each line with its priority, and long lines in full") {
  TempFolder directory;
  Journal journal(directory / "socket");
  LogOptions options = into("systemd/journal");
  options.journal = directory / "socket";
  const auto log = open_log(options);
  REQUIRE(log);
  (*log)->warn("short");
  const std::string entry = journal.next();
  CHECK(entry.starts_with("PRIORITY=4\nSYSLOG_IDENTIFIER=member\nMESSAGE={\"level\":\"warn\""));
  CHECK(entry.ends_with("\"msg\":\"short\"}\n"));
  const std::string long_text(1 << 20, 'y');
  (*log)->error(long_text);
  const std::string whole = journal.next();
  CHECK(whole.starts_with("PRIORITY=3\n"));
  CHECK(whole.ends_with(long_text + "\"}\n"));
}

TEST_CASE("log outputs: the sink reconnects after the journal's socket is recreated") {
  TempFolder directory;
  LogOptions options = into("systemd/journal");
  options.journal = directory / "socket";
  const auto log = [&] {
    const Journal first(options.journal);
    return open_log(options);
  }();
  REQUIRE(log);
  REQUIRE(::unlink(options.journal.c_str()) == 0);
  Journal second(options.journal);
  (*log)->warn("again");
  CHECK(second.next().ends_with("\"msg\":\"again\"}\n"));
}

TEST_CASE("log text: times and sizes as etcd writes them") {
  const std::pair<std::int64_t, const char*> times[] = {{0, "0s"},
                                                        {1, "1ns"},
                                                        {13885, "13.885\xc2\xb5s"},
                                                        {7868336, "7.868336ms"},
                                                        {1500000000, "1.5s"},
                                                        {60000000000, "1m0s"},
                                                        {7200000000000, "2h0m0s"},
                                                        {-5000000, "-5ms"},
                                                        {INT64_MIN, "-2562047h47m16.854775808s"}};
  for (const auto& [ns, text] : times) CHECK(duration_text(Duration(ns)) == text);
  const std::pair<std::uint64_t, const char*> sizes[] = {
      {9, "9 B"}, {20480, "20 kB"}, {2147483648, "2.1 GB"}, {999, "999 B"}, {1000, "1.0 kB"}};
  for (const auto& [bytes, text] : sizes) CHECK(size_text(bytes) == text);
}

TEST_CASE("binary sizes have one decimal and never round up to 1024") {
  CHECK(truss::binary_size_text(1023) == "1023 B");
  CHECK(truss::binary_size_text(1536) == "1.5 KiB");
  CHECK(truss::binary_size_text(1024 * 1024 - 1) == "1.0 MiB");
  CHECK(truss::binary_size_text(~0ULL) == "16.0 EiB");
}
