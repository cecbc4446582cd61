#include <absl/strings/ascii.h>
#include <curl/curl.h>
#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <mutex>

#include "truss/archive/s3.h"

namespace truss::archive {
namespace {

/// The functions of libcurl, loaded at run time. Linking its thirty dependencies would slow down
/// the start of every command.
struct Curl {
  template <class Function>
  Function* find(const char* name) const {
    return reinterpret_cast<Function*>(::dlsym(library, name));
  }

  void* library;
#ifdef TRUSS_CURL_LINKED  // A statically linked program cannot call dlopen().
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

  Result<HttpResponse> run() {
    set_connection();
    set_request();
    set_response();
    const CURLcode code = curl_.easy_perform(handle_);
    if (code != CURLE_OK && !has_range_)
      return fail(code_of(code), why_[0] != 0 ? why_.data() : curl_.easy_strerror(code));
    curl_.easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &response_.status);
    return std::move(response_);
  }

 private:
  template <class Value>
  void set(CURLoption option, Value value) {
    curl_.easy_setopt(handle_, option, value);
  }
  void set_connection() {
    const long seconds = request_.idle_timeout.count();
    set(CURLOPT_URL, request_.url.c_str());
    set(CURLOPT_PROTOCOLS_STR, "http,https");
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_CONNECTTIMEOUT, seconds);
    set(CURLOPT_LOW_SPEED_TIME, seconds);
    set(CURLOPT_LOW_SPEED_LIMIT, 1L);
    if (request_.direct) set(CURLOPT_PROXY, "");
    if (request_.canceled) {
      set(CURLOPT_NOPROGRESS, 0L);
      set(CURLOPT_XFERINFOFUNCTION, &on_progress);
      set(CURLOPT_XFERINFODATA, this);
    }
    // As in the AWS CLI, a bundle replaces the system's CAs, which libcurl also finds in a
    // directory.
    if (!request_.ca.file.empty() || !request_.ca.pem.empty())
      set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    if (!request_.ca.file.empty()) set(CURLOPT_CAINFO, request_.ca.file.c_str());
    if (const std::string& pem = request_.ca.pem; !pem.empty()) {
      curl_blob blob{const_cast<char*>(pem.data()), pem.size(), CURL_BLOB_COPY};
      set(CURLOPT_CAINFO, static_cast<const char*>(nullptr));
      set(CURLOPT_CAINFO_BLOB, &blob);
    }
  }
  void set_request() {
    for (const std::string& header : request_.headers)
      headers_ = curl_.slist_append(headers_, header.c_str());
    set(CURLOPT_HTTPHEADER, headers_);
    set(CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    if (request_.method != "PUT" && request_.method != "POST") return;
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
    set(CURLOPT_POSTFIELDS, request_.body.empty() ? "" : request_.body.data());
  }
  void set_response() {
    set(CURLOPT_ERRORBUFFER, why_.data());
    set(CURLOPT_WRITEFUNCTION, &on_body);
    set(CURLOPT_WRITEDATA, this);
    set(CURLOPT_HEADERFUNCTION, &on_header);
    set(CURLOPT_HEADERDATA, this);
  }

  /// Returns whether the server has ignored the Range header and is sending the whole object.
  bool ignores_range() const {
    long status = 0;
    curl_.easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &status);
    return request_.range && status == 200 && !response_.headers.contains("content-range");
  }
  /// Adds received bytes to the body. If the server ignores the Range header, this function
  /// discards the bytes before the range and stops soon after it. Returns false to end the
  /// transfer.
  bool append_body(ByteView bytes) {
    constexpr std::uint64_t kErrorDocumentBytes = 4096;
    if (ignores_range()) {
      // The first bytes are kept if the offset is small or the body looks like XML, because the
      // body may be an error document.
      const std::uint64_t skip =
          request_.range->offset > kErrorDocumentBytes ? request_.range->offset : 0;
      const bool may_be_error =
          response_.body_offset == 0 && (bytes.starts_with('<') || !response_.body.empty());
      const std::uint64_t skipped =
          may_be_error ? 0 : std::min<std::uint64_t>(skip - response_.body_offset, bytes.size());
      response_.body_offset += skipped;
      bytes.remove_prefix(skipped);
      has_range_ = response_.body_offset + response_.body.size() >=
                   request_.range->offset + request_.range->size + kErrorDocumentBytes;
    }
    if (has_range_ || response_.body.size() + bytes.size() > request_.max_response_bytes)
      return false;
    response_.body += bytes;
    return true;
  }
  void add_header(ByteView line) {
    constexpr std::size_t kMaxHeaders = 100;
    if (line.starts_with("HTTP/")) response_.headers.clear();  // An interim response came first.
    const std::size_t colon = line.find(':');
    if (colon == ByteView::npos || response_.headers.size() >= kMaxHeaders) return;
    std::string value(line.substr(colon + 1));
    absl::StripAsciiWhitespace(&value);
    response_.headers[absl::AsciiStrToLower(std::string(line.substr(0, colon)))] = std::move(value);
  }

  static std::size_t on_body(char* bytes, std::size_t, std::size_t size, void* transfer) {
    return static_cast<Transfer*>(transfer)->append_body({bytes, size}) ? size : 0;
  }
  static std::size_t on_header(char* bytes, std::size_t, std::size_t size, void* transfer) {
    static_cast<Transfer*>(transfer)->add_header({bytes, size});
    return size;
  }
  static int on_progress(void* transfer, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    return static_cast<Transfer*>(transfer)->request_.canceled() ? 1 : 0;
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
  HttpResponse response_;
  /// append_body() ended the transfer because the range had arrived, so libcurl's error is moot.
  bool has_range_ = false;
};

class CurlHttp final : public Http {
 public:
  explicit CurlHttp(void* library) : curl_{library} {}
  CurlHttp(const CurlHttp&) = delete;
  CurlHttp& operator=(const CurlHttp&) = delete;
  ~CurlHttp() override {
    for (CURL* handle : idle_) curl_.easy_cleanup(handle);
  }

  Result<HttpResponse> send(const HttpRequest& request) override {
    CURL* handle = take_handle();
    if (handle == nullptr) return fail(Code::kResourceExhausted, "failed to initialize libcurl");
    auto response = Transfer(curl_, handle, request).run();
    const std::lock_guard lock(mutex_);
    idle_.push_back(handle);
    return response;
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
  std::vector<CURL*> idle_;  ///< Each idle handle keeps its connection open.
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
