#include <algorithm>
#include <pugixml.hpp>
#include <sstream>

#include "store/s3_bucket.h"

// Implements Store on an S3 bucket; S3Bucket signs and retries the requests. Objects are created
// with `If-None-Match: *`, which keeps two archivers from overwriting each other. Not all servers
// support that header, so the store records what test_exclusive_create() has found.
namespace truss::archive {
namespace {

/// S3 accepts up to 10,000 parts of at least 5 MiB. Some servers also require equal parts, so their
/// size is chosen in advance, with a margin.
constexpr std::uint64_t kMinPartBytes = 5 << 20;
constexpr std::uint64_t kPlannedParts = 8'000;
/// A part that fails restarts the whole upload, so a part is retried longer than other requests.
constexpr Duration kPartRetryPeriod = std::chrono::minutes(2);

Unexpected incomplete_response(const std::string& missing) {
  return fail(Code::kDeadlineExceeded,
              "the S3 server returned status 200, but the response has no " + missing);
}

/// What is known about a server's support for `If-None-Match: *`.
enum class Conditions : std::uint8_t { kUntested, kHonored, kIgnored, kRejected };

/// Servers without conditional writes respond to one with status 501 or 400.
bool may_reject_condition(const S3Failure& error) {
  return error.code == Code::kUnimplemented ||
         (error.code == Code::kInvalidArgument && error.status == 400);
}

class S3Store final : public Store {
 public:
  S3Store(std::string address, std::unique_ptr<S3Bucket> bucket, std::string prefix)
      : address_(std::move(address)), bucket_(std::move(bucket)), prefix_(std::move(prefix)) {}

  const std::string& address() const override { return address_; }
  bool remote() const override { return true; }
  S3Bucket& bucket() { return *bucket_; }

  Result<> list(const std::string& directory, const NameSink& sink) override {
    return list_pages(directory, "", sink);
  }

  Result<> list_after(const std::string& directory, const std::string& start,
                      const NameSink& sink) override {
    auto listed = list_pages(directory, start, sink);
    if (listed || listed.error().code == Code::kDeadlineExceeded) return listed;
    return list(directory, sink);  // S3's directory buckets do not support start-after.
  }

  Result<std::string> read(const std::string& name, std::uint64_t offset,
                           std::uint64_t size) override {
    TRUSS_ASSIGN(ObjectPart all, read_part(prefix_ + name, {offset, size}));
    while (all.more) {
      const std::uint64_t done = all.bytes.size();
      TRUSS_ASSIGN(const ObjectPart part, read_part(prefix_ + name, {offset + done, size - done}));
      all.bytes += part.bytes;
      all.more = part.more;
    }
    return std::move(all.bytes);
  }

  Result<std::unique_ptr<Upload>> create(const std::string& name) override;

  Result<> remove(const std::string& name) override {
    S3Call call{prefix_ + name, "", {.method = "DELETE"}};
    call.is_absent = [&] { return is_unlisted(call.key); };
    const auto response = bucket_->send(call);
    if (response || response.error().code == Code::kNotFound) return {};
    return Unexpected(response.error());
  }

  Result<bool> test_exclusive_create(const std::string& name, ByteView bytes) override {
    const auto response = bucket_->send(conditional(put_call(prefix_ + name, bytes)));
    if (response) {
      conditions_ = Conditions::kIgnored;
    } else if (response.error().code == Code::kAlreadyExists) {
      conditions_ = Conditions::kHonored;
    } else if (may_reject_condition(response.error())) {
      conditions_ = Conditions::kRejected;
    } else {
      return Unexpected(response.error());
    }
    return conditions_ == Conditions::kHonored;
  }

  S3Call put_call(const std::string& key, ByteView bytes) const {
    return {key, "", {.method = "PUT", .headers = bucket_->config().create_headers, .body = bytes}};
  }

  Result<bool> has(const std::string& key) {
    const auto found = read_part(key, {0, 1});
    if (found || found.error().code == Code::kNotFound) return found.has_value();
    return Unexpected(found.error());
  }

  /// Sends a request that creates an object, unless the object exists. If the server may not honor
  /// conditions, a read comes first. That narrows the race with another writer but does not close
  /// it.
  S3Result send_if_absent(const S3Call& call) {
    if (conditions_ != Conditions::kHonored) {
      TRUSS_ASSIGN(const bool found, has(call.key));
      if (found) return already_exists(call.key);
    }
    if (conditions_ == Conditions::kRejected) return bucket_->send(call);
    auto response = bucket_->send(conditional(call));
    // A server can honor conditions on PUT and still reject them on a multipart upload, which is
    // then sent without one. Only base backups are that large, and keeping out a second archiver
    // does not depend on them.
    const bool required = conditions_ == Conditions::kHonored && call.request.method == "PUT";
    if (response || required || !may_reject_condition(response.error())) return response;
    return bucket_->send(call);
  }

  Unexpected already_exists(const std::string& key) const {
    return fail(Code::kAlreadyExists,
                "s3://" + bucket_->config().bucket + "/" + key + " already exists");
  }

 private:
  static S3Call conditional(S3Call call) {
    call.request.headers.emplace_back("If-None-Match: *");
    return call;
  }

  Result<ObjectPart> read_part(const std::string& key, ByteRange range) {
    ObjectPart part;
    S3Call call{key, "", {.headers = bucket_->config().content_headers, .range = range}};
    call.request.headers.push_back("Range: bytes=" + std::to_string(range.offset) + "-" +
                                   std::to_string(range.offset + range.size - 1));
    call.request.max_response_bytes += range.size;
    call.check = [&](HttpResponse& response) -> Result<> {
      TRUSS_ASSIGN(part, range_in(std::move(response), range));
      return {};
    };
    call.is_absent = [&] { return is_unlisted(key); };
    const auto response = bucket_->send(call);
    if (response || response.error().code == Code::kOutOfRange) return part;
    return Unexpected(response.error());
  }

  /// Returns whether a complete listing shows that the object `key` does not exist.
  bool is_unlisted(const std::string& key) {
    bool listed = false;
    const auto next =
        list_page(key, "", "", [&](const std::string& rest) { listed |= rest.empty(); });
    return next && next->empty() && !listed;
  }

  /// Returns the token of the next page, or "" after the last page.
  Result<std::string> list_page(const std::string& prefix, const std::string& start,
                                const std::string& token, const NameSink& sink) {
    S3Call call{.query = (token.empty() ? "" : "continuation-token=" + uri_encoded(token) + "&") +
                         "delimiter=%2F&list-type=2&prefix=" + uri_encoded(prefix)};
    if (token.empty() && !start.empty())
      call.query += "&start-after=" + uri_encoded(prefix_ + start);
    call.check = [](HttpResponse& response) -> Result<> {
      const bool interrupted = response.body.find("<ListBucketResult") != std::string::npos &&
                               response.body.find("</ListBucketResult>") == std::string::npos &&
                               xml_root(response.body).empty();
      if (interrupted || response.body.empty()) return incomplete_response("complete listing");
      return {};
    };
    TRUSS_ASSIGN(const HttpResponse response, bucket_->send(call));
    const std::optional<ListPage> page = list_page_in(response.body);
    if (!page || (!token.empty() && page->next_token == token)) {
      return fail(Code::kInternal,
                  address_ + ": the response is not a valid S3 listing; check AWS_ENDPOINT_URL");
    }
    for (const std::string& name : page->names) {
      if (name.starts_with(prefix)) sink(name.substr(prefix.size()));
    }
    return page->next_token;
  }

  Result<> list_pages(const std::string& directory, const std::string& start,
                      const NameSink& sink) {
    const std::string prefix = directory.empty() ? prefix_ : prefix_ + directory + "/";
    std::string token;
    do {
      if (bucket_->stopping()) return fail(Code::kCanceled, "the listing was canceled");
      TRUSS_ASSIGN(token, list_page(prefix, start, token, sink));
    } while (!token.empty());
    return {};
  }

  const std::string address_;
  const std::unique_ptr<S3Bucket> bucket_;
  const std::string prefix_;  ///< Empty, or ends with a slash.
  std::atomic<Conditions> conditions_{Conditions::kUntested};
};

/// Uploads a small object with one request, and a large object as a multipart upload.
class S3Upload final : public Upload {
 public:
  S3Upload(S3Store& store, std::string key)
      : store_(store), bucket_(store.bucket()), key_(std::move(key)) {}
  S3Upload(const S3Upload&) = delete;
  S3Upload& operator=(const S3Upload&) = delete;
  ~S3Upload() override {
    if (!upload_query_.empty()) (void)bucket_.send({key_, upload_query_, {.method = "DELETE"}});
  }

  void expect_size(std::uint64_t bytes) override {
    part_bytes_ = std::max(kMinPartBytes, bytes / kPlannedParts + 1);
  }

  Result<> append(ByteView bytes) override {
    if (!part_.empty()) part_.reserve(part_bytes_);  // Doubling the capacity would waste memory.
    while (!bytes.empty()) {
      if (part_.size() == part_bytes_) TRUSS_TRY(send_part());
      const ByteView fits = bytes.substr(0, part_bytes_ - part_.size());
      part_ += fits;
      bytes.remove_prefix(fits.size());
    }
    return {};
  }

  Result<> commit() override {
    if (!etags_.empty()) return complete_multipart();
    TRUSS_ASSIGN(const HttpResponse response, store_.send_if_absent(store_.put_call(key_, part_)));
    if (!response.header("etag").empty()) return {};
    // A gateway can respond with an empty 200 without storing anything.
    TRUSS_ASSIGN(const bool stored, store_.has(key_));
    if (stored) return {};
    return fail(Code::kDeadlineExceeded,
                "the server acknowledged the upload of " + key_ + " but did not store it");
  }

 private:
  Result<> begin_multipart() {
    S3Call call{key_, "uploads=", {.method = "POST", .headers = bucket_.config().create_headers}};
    call.check = [&](HttpResponse& response) -> Result<> {
      const std::string id = xml_field(response.body, "UploadId");
      if (id.empty()) return incomplete_response("UploadId");
      upload_query_ = "uploadId=" + uri_encoded(id);
      return {};
    };
    TRUSS_TRY(bucket_.send(call));
    return {};
  }

  Result<> send_part() {
    if (upload_query_.empty()) TRUSS_TRY(begin_multipart());
    S3Call call{key_,
                "partNumber=" + std::to_string(etags_.size() + 1) + "&" + upload_query_,
                {.method = "PUT", .headers = bucket_.config().content_headers, .body = part_}};
    call.min_retry_period = kPartRetryPeriod;
    call.check = [](HttpResponse& response) -> Result<> {
      if (response.header("etag").empty()) return incomplete_response("ETag");
      return {};
    };
    TRUSS_ASSIGN(const HttpResponse response, bucket_.send(call));
    etags_.push_back(response.header("etag"));
    part_.clear();
    return {};
  }

  Result<> complete_multipart() {
    TRUSS_TRY(send_part());
    const std::string parts = list_of_parts();
    S3Call call{key_,
                upload_query_,
                {.method = "POST",
                 .headers = bucket_.config().content_headers,
                 .body = parts,
                 .idle_timeout = std::chrono::minutes(5)}};
    // The server sends status 200 before it has joined the parts. Only the body confirms success.
    call.check = [](HttpResponse& response) -> Result<> {
      if (xml_root(response.body).starts_with("CompleteMultipartUpload")) return {};
      return incomplete_response("CompleteMultipartUploadResult");
    };
    const auto response = store_.send_if_absent(call);
    // The upload ID is gone if an earlier attempt succeeded and its response was lost.
    if (!response && response.error().code == Code::kNotFound && store_.has(key_).value_or(false))
      return store_.already_exists(key_);
    if (!response) return Unexpected(response.error());
    upload_query_.clear();
    return {};
  }

  std::string list_of_parts() const {
    pugi::xml_document document;
    pugi::xml_node all = document.append_child("CompleteMultipartUpload");
    for (std::size_t i = 0; i < etags_.size(); ++i) {
      pugi::xml_node part = all.append_child("Part");
      part.append_child("PartNumber").text() = i + 1;
      part.append_child("ETag").text() = etags_[i].c_str();
    }
    std::ostringstream text;
    document.save(text, "", pugi::format_raw);
    return text.str();
  }

  S3Store& store_;
  S3Bucket& bucket_;
  const std::string key_;
  std::uint64_t part_bytes_ = kMinPartBytes;
  std::string part_;
  std::string upload_query_;  ///< Not empty while a multipart upload is open on the server.
  std::vector<std::string> etags_;
};

Result<std::unique_ptr<Upload>> S3Store::create(const std::string& name) {
  return std::make_unique<S3Upload>(*this, prefix_ + name);
}

}  // namespace

Result<std::unique_ptr<Store>> s3_store(const Host& host, std::unique_ptr<Http> http,
                                        const std::string& address, RetryPolicy retries) {
  constexpr ByteView kScheme = "s3://";
  std::string path = address.starts_with(kScheme) ? address.substr(kScheme.size()) : "";
  if (!path.ends_with('/')) path += '/';
  const std::string bucket = path.substr(0, path.find('/'));
  if (bucket.empty() || bucket != uri_encoded(bucket)) {
    return fail(
        Code::kInvalidArgument,
        "invalid S3 address \"" + address +
            "\"; expected s3://BUCKET/PREFIX (set the server's address in AWS_ENDPOINT_URL)");
  }
  TRUSS_ASSIGN(S3Config config, S3Config::read(host, bucket));
  return std::make_unique<S3Store>(
      address,
      std::make_unique<S3Bucket>(host, std::move(http), std::move(config), std::move(retries)),
      path.substr(bucket.size() + 1));
}

}  // namespace truss::archive
