#include <absl/strings/ascii.h>
#include <absl/time/clock.h>
#include <curl/curl.h>
#include <dlfcn.h>
#include <strings.h>

#include <array>
#include <mutex>

#include "store/signature.h"
#include "truss/archive/s3.h"

namespace truss::archive {
namespace {

/// libcurl brings thirty libraries along. Linked, they would slow the start of every command.
struct Curl {
  template <class Function>
  Function* find(const char* name) const {
    return reinterpret_cast<Function*>(::dlsym(library, name));
  }

  void* library;
#ifdef TRUSS_CURL_LINKED  // a static program can load nothing
#define TRUSS_CURL(name) decltype(curl_##name)* name = &curl_##name
#else
#define TRUSS_CURL(name) decltype(curl_##name)* name = find<decltype(curl_##name)>("curl_" #name)
#endif
  TRUSS_CURL(easy_init);
  TRUSS_CURL(easy_reset);
  TRUSS_CURL(easy_setopt);
  TRUSS_CURL(easy_perform);
  TRUSS_CURL(easy_getinfo);
  TRUSS_CURL(easy_strerror);
  TRUSS_CURL(easy_cleanup);
  TRUSS_CURL(slist_append);
  TRUSS_CURL(slist_free_all);
#undef TRUSS_CURL
};

/// One request on a borrowed handle.
class Transfer {
 public:
  Transfer(const Curl& curl, CURL* handle, const HttpRequest& request)
      : curl_(curl), handle_(handle), request_(request) {}
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;
  ~Transfer() {
    curl_.easy_reset(handle_);
    curl_.slist_free_all(headers_);
  }

  Result<HttpAnswer> run() {
    set_connection();
    set_request();
    set_answer();
    const CURLcode code = curl_.easy_perform(handle_);
    if (code != CURLE_OK)
      return fail(code_of(code), why_[0] != 0 ? why_.data() : curl_.easy_strerror(code));
    curl_.easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &answer_.status);
    return std::move(answer_);
  }

 private:
  template <class Value>
  void set(CURLoption option, Value value) {
    curl_.easy_setopt(handle_, option, value);
  }
  void set_connection() {
    const long seconds = request_.patience.count();
    set(CURLOPT_URL, request_.url.c_str());
    set(CURLOPT_PROTOCOLS_STR, "http,https");
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_CONNECTTIMEOUT, seconds);
    set(CURLOPT_LOW_SPEED_TIME, seconds);
    set(CURLOPT_LOW_SPEED_LIMIT, 1L);
    if (request_.direct) set(CURLOPT_PROXY, "");
    if (!request_.ca_file.empty()) set(CURLOPT_CAINFO, request_.ca_file.c_str());
  }
  void set_request() {
    const std::vector<std::string> headers =
        request_.region.empty() ? request_.headers : signed_headers(request_, absl::Now());
    for (const std::string& header : headers)
      headers_ = curl_.slist_append(headers_, header.c_str());
    set(CURLOPT_HTTPHEADER, headers_);
    set(CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    if (request_.method != "PUT" && request_.method != "POST") return;
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
    set(CURLOPT_POSTFIELDS, request_.body.empty() ? "" : request_.body.data());
  }
  void set_answer() {
    set(CURLOPT_ERRORBUFFER, why_.data());
    set(CURLOPT_WRITEFUNCTION, &on_body);
    set(CURLOPT_WRITEDATA, this);
    set(CURLOPT_HEADERFUNCTION, &on_header);
    set(CURLOPT_HEADERDATA, this);
  }

  static std::size_t on_body(char* bytes, std::size_t, std::size_t size, void* transfer) {
    auto& self = *static_cast<Transfer*>(transfer);
    if (self.answer_.body.size() + size > self.request_.max_answer_bytes) return 0;
    self.answer_.body.append(bytes, size);
    return size;
  }
  static std::size_t on_header(char* bytes, std::size_t, std::size_t size, void* transfer) {
    constexpr ByteView kName = "etag:";
    if (size > kName.size() && ::strncasecmp(bytes, kName.data(), kName.size()) == 0) {
      std::string& etag = static_cast<Transfer*>(transfer)->answer_.etag;
      etag.assign(bytes + kName.size(), size - kName.size());
      absl::StripAsciiWhitespace(&etag);
    }
    return size;
  }
  static Code code_of(CURLcode code) {
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
      return Code::kPermissionDenied;
    if (code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL)
      return Code::kInvalidArgument;
    return Code::kDeadlineExceeded;
  }

  const Curl& curl_;
  CURL* const handle_;
  const HttpRequest& request_;
  curl_slist* headers_ = nullptr;
  std::array<char, CURL_ERROR_SIZE> why_{};
  HttpAnswer answer_;
};

class CurlHttp final : public Http {
 public:
  explicit CurlHttp(void* library) : curl_{library} {}
  CurlHttp(const CurlHttp&) = delete;
  CurlHttp& operator=(const CurlHttp&) = delete;
  ~CurlHttp() override {
    for (CURL* handle : idle_) curl_.easy_cleanup(handle);
  }

  Result<HttpAnswer> send(const HttpRequest& request) override {
    CURL* handle = take_handle();
    if (handle == nullptr) return fail(Code::kResourceExhausted, "libcurl doesn't start");
    auto answer = Transfer(curl_, handle, request).run();
    const std::lock_guard lock(mutex_);
    idle_.push_back(handle);
    return answer;
  }

 private:
  CURL* take_handle() {
    const std::lock_guard lock(mutex_);
    if (idle_.empty()) return curl_.easy_init();
    CURL* handle = idle_.back();
    idle_.pop_back();
    return handle;
  }

  const Curl curl_;
  std::mutex mutex_;
  std::vector<CURL*> idle_;  ///< each keeps its connection open
};

}  // namespace

Result<std::unique_ptr<Http>> curl_http() {
#ifdef TRUSS_CURL_LINKED
  return std::make_unique<CurlHttp>(nullptr);
#else
  void* library = ::dlopen("libcurl.so.4", RTLD_NOW);
  if (library == nullptr)
    return fail(Code::kNotFound, "S3 needs libcurl.so.4: install the package libcurl4");
  return std::make_unique<CurlHttp>(library);
#endif
}

}  // namespace truss::archive
