#pragma once

#include <deque>
#include <vector>

#include "small_archive.h"
#include "truss/archive/s3.h"

namespace truss::archive_test {

/// An S3 server without a socket. It records the requests, and responds from a script. When the
/// script is empty, no object exists and every write succeeds.
struct Scripted {
  struct Transport final : Http {
    explicit Transport(Scripted& owner) : script(owner) {}
    Result<HttpResponse> send(const HttpRequest& request) override {
      script.requests.push_back(request);
      if (request.method == "POST") script.last_post = request.body;
      if (request.range && script.missing)
        return HttpResponse{404, "<Error><Code>NoSuchKey</Code></Error>"};
      if (script.responses.empty()) return HttpResponse{200, "", {{"etag", "1"}}};
      HttpResponse response = script.responses.front();
      script.responses.pop_front();
      return response;
    }
    Scripted& script;
  };

  Result<std::unique_ptr<Store>> open(const std::string& address = "s3://bucket/etcd") {
    const Host host{files, clock, [this](Duration time) { clock.elapsed += time; },
                    [this](const std::string& name) { return variables[name]; }, ""};
    return s3_store(host, std::make_unique<Transport>(*this), address, retries);
  }
  Result<> put() { return put_object(*open().value(), "t/1", "bytes"); }
  Result<std::string> get(std::uint64_t offset, std::uint64_t size) {
    missing = false;
    return open().value()->read("t/1", offset, size);
  }
  void use_fixed_keys() {
    variables["AWS_ACCESS_KEY_ID"] = variables["AWS_SECRET_ACCESS_KEY"] = "x";
  }
  /// Returns the headers of the last request, one per line.
  std::string headers() const {
    std::string text;
    for (const std::string& header : requests.back().headers) text += header + "\n";
    return text;
  }
  void file(const std::string& variable, const std::string& text) {
    overwrite(variables[variable] = directory / variable, text);
  }

  test_support::TempDir directory;
  PosixFileSystem files;
  FakeClock clock;
  RetryPolicy retries;
  bool missing = true;  ///< Reads of objects get status 404 without using the script.
  std::map<std::string, std::string> variables = {{"HOME", directory.path()},
                                                  {"AWS_ENDPOINT_URL", "http://store.invalid/"},
                                                  {"AWS_EC2_METADATA_DISABLED", "true"}};
  std::deque<HttpResponse> responses;
  std::vector<HttpRequest> requests;
  std::string last_post;  ///< The body of the last POST request.
};

}  // namespace truss::archive_test
